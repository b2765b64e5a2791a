package dev.muster.protocol.run;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A silent failure that was found, and what was done about it.
 *
 * @param generation the generation of the group in which the anomaly was found
 * @param step the step at which the anomaly was found
 * @param kind one of the constants of this class
 * @param ranks the blamed ranks; empty if no rank can be blamed
 * @param node the node of the first blamed rank; empty if there is none
 * @param device the device of the first blamed rank, such as {@code GPU 1} or {@code worker n0/1};
 *     may be empty
 * @param remedy what was done, such as {@code rolled back to step 48}; empty if the anomaly was
 *     only reported
 * @param text a sentence for the user
 * @param evidence the figures behind the finding
 */
public record Anomaly(
    long generation,
    long step,
    String kind,
    List<Integer> ranks,
    String node,
    String device,
    String remedy,
    String text,
    Map<String, String> evidence) {
  /** The topic of an anomaly's event is this prefix followed by its kind. */
  public static final String TOPIC = "anomaly.";

  /** Replicas of the state are not equal. */
  public static final String REPLICAS_DIFFER = "replicas-differ";

  /** The gradients of a step look wrong, and the ranks wait before its update. */
  public static final String STEP_SUSPECT = "step-suspect";

  /** The replay of a suspect step gave the same gradients. */
  public static final String STEP_CONFIRMED = "step-confirmed";

  /** A recomputation or a replay has shown that a device computed wrongly. */
  public static final String DEVICE_WRONG = "device-wrong";

  /** The loss has jumped far above its recent values. */
  public static final String LOSS_SPIKE = "loss-spike";

  /** All ranks have skipped the update of a step. */
  public static final String UPDATE_SKIPPED = "update-skipped";

  /** All ranks have skipped a batch that one rank could not load. */
  public static final String BATCH_SKIPPED = "batch-skipped";

  /** Ranks wait because they have called different collectives. */
  public static final String COLLECTIVE_MISMATCH = "collective-mismatch";

  /** A recovery could not restore some of a script's objects, so the result is in doubt. */
  public static final String STATE_LOST = "state-lost";

  /** After a recovery the data is in another order, so the result is in doubt. */
  public static final String DATA_DIFFERS = "data-differs";

  /** A difference between replicas has recurred in the redone steps, so the script is its cause. */
  public static final String DIFFERENCE_CONFIRMED = "difference-confirmed";

  /** The position in the data can be continued only at the world size in the evidence. */
  public static final String WRONG_SIZE = "wrong-size";

  /** A redone step had the batch of the first time, but another loss. */
  public static final String LOSS_DIFFERS = "loss-differs";

  /** The ranks have taken edited code or arguments. */
  public static final String RELOAD = "reload";

  /** The ranks refuse to resume until the user has decided. This kind is never recorded. */
  public static final String REFUSED = "refused";

  /**
   * The ranks continue with a change that the user has made. This kind goes to the run's history.
   */
  public static final String CHANGED = "changed";

  /**
   * The script is about to exit with 0 before the end of its training. This kind is never recorded.
   */
  public static final String PLANNED_EXIT = "planned-exit";

  /** Copies the collections, and sorts the evidence by name. */
  public Anomaly {
    ranks = List.copyOf(ranks);
    evidence = Collections.unmodifiableMap(new TreeMap<>(evidence));
  }

  /** Returns this anomaly with another remedy. */
  public Anomaly remedied(String how) {
    return new Anomaly(generation, step, kind, ranks, node, device, how, text, evidence);
  }
}
