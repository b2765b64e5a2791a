package dev.muster.worker.preload;

import dev.muster.os.ProcessStat;
import dev.muster.protocol.Exit;
import dev.muster.worker.process.AdoptedProcess;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.LowPriority;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.WorkerLauncher;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One parent process: an interpreter with the command line of a rank that imports modules and then
 * forks a rank at each order. The parent ends when its socket closes, and so does a forked rank
 * that has not been told to begin. The parent's messages are delivered on separate threads.
 */
final class ForkParent implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(ForkParent.class);
  private static final int ROOM_SPARE = 256;

  /** An event of the parent. */
  sealed interface News {
    /**
     * The parent has imported all but these libraries, which the script imports after other work.
     */
    record Ready(Map<String, String> skipped) implements News {}

    /** The parent has met a module that cannot be shared, and looks for more before it ends. */
    record Doubt() implements News {}

    /** The parent has ended, since these modules cannot be shared. */
    record Unsafe(Map<String, String> reasons) implements News {}

    /** The parent has refused an order, because this file has changed since its import. */
    record Outdated(String file) implements News {}

    /** The rank that was ordered under this mark waits for {@link AdoptedProcess#go}. */
    record Born(String mark, AdoptedProcess rank, Frames link) implements News {}

    /** The rank that was ordered under this mark could not begin. */
    record Failed(String mark, String reason) implements News {}

    /** The parent takes no more orders. */
    record Gone(String reason) implements News {}
  }

  /**
   * The parent's task.
   *
   * @param own the folder that Python searches first for the script's imports
   * @param calm whether the parent imports at a low priority
   */
  record Task(String own, boolean calm, ImportProfile learnt) {}

  private final Task task;
  private final RankVariables variables;
  private final PythonCommand command;
  private final Path socket;
  private final ServerSocketChannel server;
  private final Consumer<News> news;
  private final ProcessLauncher processes;
  private final Set<String> spares = ConcurrentHashMap.newKeySet(); // by mark; each keeps its link
  private final long startedNs = System.nanoTime();
  private Frames link; // null until the parent connects; guarded by this
  private long pid;
  private boolean closed;
  private boolean awaited; // whether a rank waits for its first imports
  private LowPriority priority; // null while the parent has the usual priority
  private int modules; // how many it was told to import; belongs to the caller's thread

  /**
   * Starts the parent; returns at once.
   *
   * @param like a rank that the parent could fork
   * @param hook folder of its Python side
   * @param logs folder of the parent's own output
   * @throws IOException its socket cannot be made
   */
  ForkParent(
      ProcessLauncher processes,
      LaunchSpec like,
      PythonCommand command,
      Task task,
      Path hook,
      Path socket,
      Path logs,
      Consumer<News> news)
      throws IOException {
    this.processes = processes;
    this.task = task;
    this.awaited = !task.calm();
    this.modules = task.learnt().modules().size();
    this.variables = RankVariables.of(like.environment());
    this.command = command;
    this.socket = socket;
    this.news = news;
    Files.deleteIfExists(socket);
    this.server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    server.bind(UnixDomainSocketAddress.of(socket));
    Thread.ofVirtual().name("fork-parent").start(this::accept);
    var spec = spec(like, hook, logs);
    for (var file : ProcessLauncher.logsOf(spec)) {
      Files.deleteIfExists(file); // each rank's output begins with the parent's
    }
    processes.start(spec, new Watch());
  }

  private LaunchSpec spec(LaunchSpec like, Path hook, Path logs) {
    var environment = new HashMap<>(variables.common());
    environment.merge("PYTHONPATH", hook.toString(), (users, ours) -> ours + ":" + users);
    environment.put("MUSTER_PRELOAD", "parent:" + socket);
    environment.put("MUSTER_ROOM", " ".repeat(variables.bytes() + ROOM_SPARE));
    return new LaunchSpec("", like.command(), environment, logs, like.input(), 0, false);
  }

  private void accept() {
    try {
      while (true) {
        var caller = new Frames(server.accept());
        Thread.ofVirtual().name("fork-parent-link").start(() -> hear(caller));
      }
    } catch (IOException closing) {
      LOG.debug("a preloading parent has ended: socket={}", socket);
    }
  }

  private void hear(Frames caller) {
    try {
      var first = caller.receive();
      switch (first.isEmpty() ? "" : first.getFirst()) {
        case "parent" -> serve(caller, Long.parseLong(first.get(1)));
        case "born" -> born(caller, first.get(1), Long.parseLong(first.get(2)));
        case "failed" -> news.accept(new News.Failed(first.get(1), first.get(2)));
        default -> caller.close();
      }
    } catch (ClosedChannelException dismissed) {
      LOG.debug("a preloading parent has ended: socket={}", socket);
    } catch (IOException | RuntimeException e) {
      caller.close();
      LOG.info("malformed message from the preloading parent: cause={}", "" + e);
      news.accept(new News.Gone("its answer cannot be understood"));
    }
  }

  private void born(Frames caller, String mark, long child) {
    var rank =
        new AdoptedProcess(
            child,
            mark,
            () -> {
              try {
                caller.send(List.of("go"));
              } catch (IOException ended) {
                LOG.info("a forked rank has ended before it began: pid={}", child);
              }
              if (!spares.remove(mark)) {
                caller.close();
              }
            });
    news.accept(new News.Born(mark, rank, caller));
  }

  private void serve(Frames caller, long process) throws IOException {
    synchronized (this) {
      if (closed || link != null) {
        caller.close();
        return;
      }
      link = caller;
      priority = awaited ? null : new LowPriority(process);
    }
    caller.send(
        List.of(
            task.own(),
            "doubts",
            String.join(" ", variables.watched(command)),
            String.join(" ", Exclusions.forParent(task.learnt().unsafe())),
            String.join(" ", task.learnt().modules()),
            (command.module() ? "-m " : "") + command.program(),
            String.join("\n", task.learnt().changes())));
    for (var said = caller.receive(); !said.isEmpty(); said = caller.receive()) {
      switch (said.getFirst()) {
        case "ready" -> {
          hurry(); // ranks inherit its priority
          news.accept(new News.Ready(reasons(said)));
        }
        case "doubt" -> news.accept(new News.Doubt());
        case "outdated" -> news.accept(new News.Outdated(said.get(1)));
        case "unsafe" -> news.accept(new News.Unsafe(reasons(said)));
        default -> throw new IOException("unknown word: " + said.getFirst());
      }
    }
  }

  /**
   * Gives the parent the usual priority for its remaining imports, because a rank waits for them.
   */
  synchronized void hurry() {
    awaited = true;
    if (priority != null) {
      priority.end();
      priority = null;
    }
  }

  private static Map<String, String> reasons(List<String> said) {
    var reasons = new LinkedHashMap<String, String>();
    said.stream()
        .skip(1)
        .map(line -> line.split(" ", 2))
        .forEach(words -> reasons.put(words[0], words[1]));
    return reasons;
  }

  /** Whether a rank with this spec could be forked from this parent. */
  boolean fits(LaunchSpec spec) {
    var wanted = RankVariables.of(spec.environment());
    return variables.common().equals(wanted.common())
        && variables
            .ofOne()
            .keySet()
            .containsAll(wanted.ofOne().keySet()); // only these were watched
  }

  /**
   * Orders a rank.
   *
   * @param looks whether the parent first makes sure that no file has changed since it was imported
   * @param learning a file in which the rank records its further imports; null: none
   * @throws IOException the parent is gone, or the folder of the rank's output cannot be made
   */
  void order(String mark, boolean looks, LaunchSpec spec, PythonCommand command, Path learning)
      throws IOException {
    order(mark, looks, spec, command, learning, RankVariables.of(spec.environment()).ofOne());
  }

  private void order(
      String mark,
      boolean looks,
      LaunchSpec spec,
      PythonCommand command,
      Path learning,
      Map<String, String> variables)
      throws IOException {
    var words = new ArrayList<String>();
    words.add(mark);
    words.add(looks ? "look" : "");
    words.add(Long.toString(ProcessHandle.current().pid()));
    words.add(learning == null ? "" : learning.toString());
    for (var file : ProcessLauncher.logsOf(spec)) {
      words.add(file.toAbsolutePath().toString());
    }
    var ownArguments =
        command.arguments().equals(this.command.arguments())
            ? List.<String>of()
            : command.arguments();
    words.add(Integer.toString(ownArguments.size()));
    words.addAll(ownArguments);
    variables.forEach((name, value) -> words.add(name + "=" + value));
    send(words);
  }

  /** Orders a spare for a rank's next start. The spec is the rank's, with the spare's logs. */
  void orderSpare(String mark, LaunchSpec spec) throws IOException {
    spares.add(mark);
    var variables = RankVariables.of(spec.environment()).forSpare();
    order(mark, true, spec, PythonCommand.of(spec.command()), null, variables);
  }

  /** Whether ranks have imported modules that the parent was not told of. */
  boolean missesModulesOf(ImportProfile learnt) {
    return learnt.modules().size() > modules;
  }

  /**
   * Has the parent import the missing modules; it reports as after its first imports.
   *
   * @throws IOException the parent is gone
   */
  void extend(ImportProfile learnt) throws IOException {
    synchronized (this) {
      priority = new LowPriority(pid);
    }
    modules = learnt.modules().size();
    send(List.of("more", "look", String.join(" ", learnt.modules())));
  }

  private void send(List<String> words) throws IOException {
    Frames to;
    synchronized (this) {
      to = link;
    }
    if (to == null) {
      throw new IOException("the parent has not called");
    }
    to.send(words);
  }

  /**
   * Whether a later start has changed variables or paths that the parent has not taken into
   * account.
   */
  boolean missesChangesOf(ImportProfile learnt) {
    return !task.learnt().changes().containsAll(learnt.changes());
  }

  double seconds() {
    return (System.nanoTime() - startedNs) / 1e9;
  }

  /** How long the parent has waited for a core so far. */
  long starvedMs() {
    return ProcessStat.starvedNs(pid()) / 1_000_000;
  }

  synchronized long pid() {
    return pid;
  }

  /** Ends the parent; ranks that have begun live on. */
  @Override
  public void close() {
    synchronized (this) {
      closed = true;
      if (link != null) {
        link.close();
      }
      if (pid != 0) {
        processes.kill(pid);
      }
    }
    try {
      server.close();
      Files.deleteIfExists(socket);
    } catch (IOException e) {
      LOG.debug("cannot remove the socket of a parent: file={}", socket, e);
    }
  }

  /** Receives the events of the fork parent's process. */
  private final class Watch implements WorkerLauncher.Listener {
    @Override
    public void started(long started) {
      synchronized (ForkParent.this) {
        pid = started;
        if (closed) {
          processes.kill(started);
        }
      }
    }

    @Override
    public void startFailed(String reason) {
      news.accept(new News.Gone(reason));
    }

    @Override
    public void ended(Exit exit, long noticedNs) {
      news.accept(new News.Gone("it has ended: " + exit));
    }
  }
}
