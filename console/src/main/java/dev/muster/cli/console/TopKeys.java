package dev.muster.cli.console;

/** What a key means to {@code muster top}. */
public enum TopKeys {
  /** None was pressed in time. */
  NONE,
  UP,
  DOWN,
  PAGE_UP,
  PAGE_DOWN,
  NEXT_LIST,
  KILL,
  DRAIN,
  SAVE,
  PAUSE,
  STACK,
  STOP,
  YES,
  QUIT,
  /** Says nothing here. */
  OTHER;

  /** Returns the key for the bytes that a terminal sends for one key press. */
  static TopKeys of(String bytes) {
    return switch (bytes) {
      case "\u001b[A", "\u001bOA" -> UP;
      case "\u001b[B", "\u001bOB" -> DOWN;
      case "\u001b[5~" -> PAGE_UP;
      case "\u001b[6~" -> PAGE_DOWN;
      case "\t", "\u001b[C", "\u001bOC" -> NEXT_LIST;
      case "k" -> KILL;
      case "d" -> DRAIN;
      case "s" -> SAVE;
      case "p" -> PAUSE;
      case "t" -> STACK;
      case "x" -> STOP;
      case "y" -> YES;
      case "q", "\u0003", "\u001b[21~", "\u001b" -> QUIT;
      default -> OTHER;
    };
  }
}
