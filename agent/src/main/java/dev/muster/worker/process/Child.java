package dev.muster.worker.process;

import java.util.concurrent.CompletableFuture;

/** A process whose parent this one is, however it came to be. */
interface Child {
  ProcessHandle handle();

  /** As {@link Process#exitValue()} has it. */
  CompletableFuture<Integer> exit();

  /** May begin with its program; nothing for one that has begun already. */
  default void go() {}

  /** That Java has started. */
  static Child of(Process process) {
    var exit = process.onExit().thenApply(Process::exitValue);
    Subreaper.leave(process);
    return new Child() {
      @Override
      public ProcessHandle handle() {
        return process.toHandle();
      }

      @Override
      public CompletableFuture<Integer> exit() {
        return exit;
      }
    };
  }
}
