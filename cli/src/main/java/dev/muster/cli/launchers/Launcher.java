package dev.muster.cli.launchers;

import java.util.List;

/** Reads the command line of another launcher. Flags are named with dashes. */
interface Launcher {
  /**
   * What a launcher's line is read with.
   *
   * @param words its flags, the script and the script's arguments
   * @param python the interpreter with which the launcher would start the script
   * @param ranks per node, as Muster's own flags set them; 0 if they name no number
   * @param managed whether ranks get their place only after their start, as with --elastic
   */
  record Request(List<String> words, String python, int ranks, boolean managed) {}

  /** Returns the words that start the launcher, such as "accelerate" and "launch". */
  List<String> program();

  /** Returns whether this flag, among those of {@code muster run}, marks the launcher's line. */
  default boolean isMarkedBy(String flag) {
    return false;
  }

  /** Returns whether the launcher must see this flag although {@code muster run} has it too. */
  default boolean claims(String flag) {
    return false;
  }

  /** Returns whether a value follows this flag of the launcher. */
  boolean takesValue(String flag);

  /**
   * Works out what the launcher would start.
   *
   * @throws dev.muster.cli.UserError if the line is wrong, or asks for what Muster cannot do
   */
  Launch read(Request request);
}
