package dev.muster.worker.runtime;

import dev.muster.os.SmallJvm;
import dev.muster.worker.Muster;
import java.util.List;

/** The main class of the worker processes that tests start. */
public final class ManagedProcess {
  private ManagedProcess() {}

  /**
   * @param arguments empty, or the message of the error that the trainer throws
   */
  public static List<String> command(List<String> arguments) {
    return SmallJvm.command(ManagedProcess.class, arguments);
  }

  public static void main(String[] args) {
    if (args.length > 0) {
      Muster.train((settings, seed) -> {
        throw new IllegalStateException(args[0]);
      });
    }
    Muster.train((settings, seed) -> new QuadraticTrainer(seed, (step, loss) -> {}));
  }
}
