package dev.muster.master.console;

import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.master.jmx.Operator;
import dev.muster.master.report.RunReport;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Shows a run's record: the dashboard and the beans during the run, and {@code report.html} at its
 * end. The outlet has its own thread, for which only the run's end waits, and only briefly. An
 * error here is logged and does not affect the run.
 */
public final class ConsoleOutlet implements RunReport.Outlet, Console.Published {
  private static final Logger LOG = LoggerFactory.getLogger(ConsoleOutlet.class);
  private static final long PAGE_SECONDS = 20;
  private static final long FRESH_NS = 900_000_000L; // the greatest age of shown figures

  private final RunFolder folder;
  private final Supplier<MasterSnapshot> master;
  private final RecordKeeper keeper;
  private final PageFragmentCache kept = new PageFragmentCache();
  private final CountDownLatch ended = new CountDownLatch(1);
  private final ExecutorService executor =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("console").factory());
  private boolean broken; // only the first error is logged
  private Console server; // null: not served
  private Supplier<MusterBeans> makesBeans; // null: the run has no beans
  private MusterBeans beans; // null before the first report
  private long beansNs; // when the beans were last updated
  private volatile Drawn drawn;

  private record Drawn(long atNs, Console.Shown shown) {
    boolean fresh() {
      return shown.view().result() != null || System.nanoTime() - atNs < FRESH_NS;
    }
  }

  /**
   * Writes the report, and serves the run to browsers on loopback and to JMX while it lasts.
   *
   * @param beans registers the beans; called with the first report, off the start-up path of the
   *     master
   */
  public ConsoleOutlet(
      RunFolder folder,
      RecordKeeper keeper,
      Supplier<MasterSnapshot> master,
      Operator operator,
      Supplier<MusterBeans> beans) {
    this(folder, keeper, master);
    this.makesBeans = beans;
    executor.execute(() -> safely(() -> server = Console.open(folder, this, operator)));
  }

  /** Writes only the report. */
  public ConsoleOutlet(RunFolder folder, RecordKeeper keeper, Supplier<MasterSnapshot> master) {
    this.folder = folder;
    this.master = master;
    this.keeper = keeper;
  }

  private interface Work {
    void run() throws IOException;
  }

  private void safely(Work work) {
    try {
      work.run();
    } catch (IOException | RuntimeException | Error failed) {
      if (!broken) {
        LOG.warn("the dashboard may be incomplete; the run continues", failed);
      }
      broken = true;
    }
  }

  @Override
  public void event(Event event) {
    executor.execute(() -> safely(() -> withBeans(all -> all.event(event))));
  }

  @Override
  public void progress(Progress progress) {
    executor.execute(() ->
        safely(() -> {
          long nowNs = System.nanoTime();
          if (beans == null || nowNs - beansNs >= FRESH_NS) {
            beansNs = nowNs;
            updateBeans();
          }
        }));
  }

  /** Updates the master's bean, which otherwise waits for progress that a lone master lacks. */
  public void masterChanged() {
    executor.execute(() -> safely(() -> withBeans(all -> all.publish(master.get()))));
  }

  private void updateBeans() {
    withBeans(all -> {
      all.publish(master.get());
      Optional.ofNullable(keeper.look(RunRecord::job)).ifPresent(all::publish);
    });
  }

  private void withBeans(Consumer<MusterBeans> tells) {
    if (beans == null && makesBeans != null) {
      beans = makesBeans.get();
    }
    if (beans != null) {
      tells.accept(beans);
    }
  }

  @Override
  public void result(Result result) throws Exception {
    var page =
        executor.submit(() ->
            safely(() -> {
              updateBeans(); // all views end with the same figures
              var now = master.get();
              if (drawn != null) { // a browser has the dashboard open
                drawn = null;
                draw();
              }
              ended.countDown();
              RunFiles.writeText(
                  folder.report(),
                  keeper.look(record -> RunPage.report(record, record.view(now), folder)));
            }));
    page.get(PAGE_SECONDS, TimeUnit.SECONDS);
  }

  @Override
  public Console.Shown newest() {
    var last = drawn;
    if (last != null && last.fresh()) {
      return last.shown();
    }
    try {
      return executor.submit(this::draw).get(PAGE_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException | TimeoutException | RejectedExecutionException late) {
      return last == null ? null : last.shown();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return null;
    }
  }

  /** Renders the page once for all requests that have waited for it. */
  private Console.Shown draw() {
    if (drawn == null || !drawn.fresh()) {
      var now = master.get();
      var shown = keeper.look(record -> shown(record, record.view(now)));
      drawn = new Drawn(System.nanoTime(), shown);
    }
    return drawn.shown();
  }

  private Console.Shown shown(RunRecord record, RunView view) {
    var page =
        view.result() == null
            ? RunPage.living(record, view, kept)
            : RunPage.ended(record, view, folder);
    return new Console.Shown(view, RunPage.title(view), page.parts());
  }

  @Override
  public boolean awaitEnd(long seconds) throws InterruptedException {
    return ended.await(seconds, TimeUnit.SECONDS);
  }

  private void stopServing() throws IOException {
    if (beans != null) {
      beans.close();
    }
    if (server != null) {
      server.close();
      Files.deleteIfExists(folder.console());
    }
  }

  @Override
  public void close() {
    executor.execute(() -> safely(this::stopServing));
    executor.shutdown();
    try {
      executor.awaitTermination(PAGE_SECONDS, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
