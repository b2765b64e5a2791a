package dev.muster.cli.check;

import java.util.List;
import java.util.Locale;

/**
 * The settings of a self-test. All nodes get the same line.
 *
 * @param name the same on all nodes, and new for each submission
 * @param place the checkpoint location, in which the test makes a folder of its own
 * @param isFirstNode whether this node cleans up for all nodes
 * @param ranks the number of ranks on each node; 0: one for each GPU
 * @param flags further flags of {@code muster run}
 */
public record SelfTestPlan(
    String name,
    String place,
    int nodes,
    boolean isFirstNode,
    int ranks,
    List<String> flags,
    List<Part> parts) {

  /** One run of the test. The probes come first, and the other parts are the recovery levels. */
  public enum Part {
    PROBES,
    IN_PLACE,
    ROLLBACK,
    FROM_MEMORY,
    OWN_CHECKPOINT;

    /** Returns the part's name on a command line. */
    public String word() {
      return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    String subject() {
      return word().replace('-', ' ');
    }

    boolean isElastic() {
      return this == IN_PLACE || this == ROLLBACK;
    }
  }

  String folder() {
    return place.replaceFirst("/+$", "") + "/" + name;
  }

  String placeOf(Part part) {
    return folder() + "/" + part.word();
  }
}
