package dev.muster.master.wiring;

import dev.muster.master.report.RunReport;
import dev.muster.protocol.run.Result;
import java.net.InetSocketAddress;
import java.util.concurrent.CompletableFuture;

/** What a master's process does with its master. */
public interface RunningMaster {
  /** Where agents connect. */
  InetSocketAddress address();

  /** Asks for the end of the job; its result comes later. */
  void stop(String reason);

  /**
   * Asks for the end of the job, and sends this signal to unmanaged commands.
   *
   * @param signal its number
   */
  void stop(int signal, String reason);

  /** From now on it tells this one, too, what happens. */
  void tell(RunReport.Outlet outlet);

  /** Complete once result.json is written; fails when this master cannot go on. */
  CompletableFuture<Result> result();

  /** Lets another master take over, if there is one. Blocks for a few seconds at most. */
  default void resign() {}

  /** Ends all that it has; returns when it has ended. */
  void close();
}
