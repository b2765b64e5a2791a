package dev.muster.master.job.resume;

import java.util.Arrays;
import java.util.Collection;
import java.util.EnumSet;
import java.util.Locale;
import java.util.Set;

/** A finding of a rank before its training. The rank sends the names in lower case. */
enum Sign {
  OTHER_SCRIPT,
  /** The class or the length of the training differs. */
  OTHER_NAME,
  OTHER_FOLDER,
  /** The variables of the loops around the training's call differ. */
  OTHER_TURN,
  /** The same code starts the training in another line. */
  OTHER_CALL,
  OTHER_ARGUMENTS,
  /** The data or the arguments that a training in place is given differ. */
  OTHER_INPUTS,
  /** Other releases, or unknown releases, have built the inputs of the state's training. */
  OTHER_LIBRARIES,
  /** An earlier process of the same rank's command has saved the state. */
  SAME_GENERATION,
  /** The state's training has ended. */
  HAS_ENDED,
  /** The run has had more than one training. */
  HAS_SEVERAL,
  /** The script has left out the training that recovered in place. */
  SKIPS_FIRST,
  /** The training is a loop that Muster has only noticed by its optimizer. */
  PLAIN_LOOP,
  /** The training recovers in place. */
  IN_PLACE,
  /** The ranks read the state from a host's memory. */
  IN_MEMORY,
  /** A host has trained since the user last started or reloaded the run. */
  HAS_TRAINED,
  /** The user has changed the script, its arguments or its configuration since the last start. */
  EDITED,
  /** The training can convert its state for a number of ranks that the user asks for. */
  RESIZES_ON_REQUEST,
  /** The user has given {@code --accept-changes}. */
  ACCEPTS_CHANGES;

  static Set<Sign> named(Collection<String> names) {
    var signs = EnumSet.noneOf(Sign.class);
    Arrays.stream(values())
        .filter(sign -> names.contains(sign.name().toLowerCase(Locale.ROOT)))
        .forEach(signs::add);
    return signs;
  }
}
