package dev.muster.master.wiring;

import dev.muster.protocol.message.ToMasters;
import dev.muster.raft.SharedLog;
import dev.muster.worker.link.MasterLinks;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs a master's log on a thread of its own, which also waits for the disk. */
final class LogThread implements SharedLog.Host {
  private static final Logger LOG = LoggerFactory.getLogger(LogThread.class);

  private final MasterLinks links;
  private final ScheduledThreadPoolExecutor thread =
      new ScheduledThreadPoolExecutor(1, Thread.ofPlatform().daemon().name("log").factory());

  LogThread(MasterLinks links) {
    this.links = links;
  }

  @Override
  public long nowNs() {
    return System.nanoTime();
  }

  @Override
  public void execute(Runnable task) {
    schedule(task, 0);
  }

  @Override
  public void schedule(Runnable task, long delayNs) {
    try {
      thread.schedule(() -> run(task), delayNs, TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException ended) {
      LOG.debug("the log has ended: task={}", task);
    }
  }

  private static void run(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException | Error broken) {
      LOG.error("a task of the log failed", broken);
    }
  }

  @Override
  public void send(String address, byte[] message) {
    links.say(address, ToMasters.Subject.LOG, message);
  }

  void end() {
    thread.shutdown();
  }
}
