package dev.muster.os;

import java.util.List;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import sun.misc.Signal;
import sun.misc.SignalHandler;

/**
 * Signals that would end this process. SIGTERM, SIGINT and SIGHUP ask for a graceful end; a later
 * signal, unless it came with the first, ends the process at once with 128 + signal, as users
 * expect of a second Ctrl-C. Other signals, by which schedulers announce an end to all processes of
 * a job, are left to the command that started this process. SIGQUIT is the JVM's own: it dumps its
 * threads and continues.
 */
public final class Signals {
  private static final int SIGNAL_EXIT = 128;
  private static final List<String> ASK_FOR_THE_END = List.of("TERM", "INT", "HUP");
  private static final List<String> ANNOUNCE_IT =
      List.of("USR1", "USR2", "ALRM", "VTALRM", "PROF", "IO", "PWR", "STKFLT", "XCPU");

  private Signals() {}

  /**
   * The first signal asks for a stop; a later one ends this process at once.
   *
   * @param stop gets the signal's name, on a thread of the JVM; must not block
   */
  public static void onStop(Consumer<String> stop) {
    var burst = new SignalBurst();
    handle(
        ASK_FOR_THE_END,
        signal -> {
          switch (burst.next(System.nanoTime())) {
            case FIRST -> stop.accept("SIG" + signal.getName());
            case AGAIN -> Runtime.getRuntime().halt(SIGNAL_EXIT + signal.getNumber());
            default -> {} // the same request, sent to several processes
          }
        });
    handle(ANNOUNCE_IT, _ -> {}); // not SIG_IGN, which workers would inherit
  }

  /**
   * Passes each of these signals to a handler, instead of ending this process.
   *
   * @param heard gets the signal's number, on a thread of the JVM; must not block
   */
  public static void onEach(IntConsumer heard) {
    handle(ASK_FOR_THE_END, signal -> heard.accept(signal.getNumber()));
    handle(ANNOUNCE_IT, signal -> heard.accept(signal.getNumber()));
  }

  /** Ignores these signals, for a process whose parent ends it by other means. */
  public static void ignore() {
    handle(ASK_FOR_THE_END, SignalHandler.SIG_IGN);
    handle(ANNOUNCE_IT, SignalHandler.SIG_IGN);
  }

  /**
   * The number of a signal here.
   *
   * @param name with or without SIG
   * @return 0: there is no such signal
   */
  public static int number(String name) {
    try {
      return new Signal(name.replaceFirst("^SIG", "")).getNumber();
    } catch (IllegalArgumentException unknown) {
      return 0;
    }
  }

  /**
   * A signal that was ignored when this process was started, as with nohup, stays ignored. A JVM
   * started with -Xrs keeps its own handling: it ends.
   */
  private static void handle(List<String> signals, SignalHandler handler) {
    for (String name : signals) {
      try {
        Signal.handle(new Signal(name), handler);
      } catch (IllegalArgumentException kept) {
        // the JVM's own handling stays
      }
    }
  }
}
