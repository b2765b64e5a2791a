package dev.muster.planner;

/** The models and GPUs that the planner knows by name. */
public final class SpecCatalog {

  private SpecCatalog() {}

  /** So many GPUs of a kind. */
  public record Gpus(int number, ClusterSpec kind) {}

  /**
   * A model by its name.
   *
   * @throws IllegalArgumentException the name is unknown; the message suggests similar names
   */
  public static TransformerSpec model(String name) {
    return ModelCatalog.model(name);
  }

  /**
   * GPUs as people write them, such as {@code 64xH100}.
   *
   * @throws IllegalArgumentException the text cannot be read, or the kind is unknown
   */
  public static Gpus gpus(String text) {
    return GpuCatalog.gpus(text);
  }
}
