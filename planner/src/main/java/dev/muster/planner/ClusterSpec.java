package dev.muster.planner;

/**
 * What a model is trained on. Rates are those of data sheets; {@link Efficiency} says what of them
 * is reached.
 *
 * @param operations dense matrix products in 16 bits, per second
 * @param memoryBytes the memory of one GPU
 * @param memoryRate bytes per second within a GPU
 * @param nodeRate bytes per second that a GPU sends to others of its node
 * @param networkRate bytes per second that a GPU's share of the network carries to other nodes
 * @param hostBytes memory of a node outside of its GPUs
 * @param busRate bytes per second between a GPU and that memory
 * @param processor whether each of them is a core of the host instead, which computes with 32 bits
 */
public record ClusterSpec(
    String gpu,
    double operations,
    long memoryBytes,
    double memoryRate,
    double nodeRate,
    double networkRate,
    int gpusPerNode,
    long hostBytes,
    double busRate,
    boolean processor) {

  /** Returns this cluster with this many GPUs in a node. */
  public ClusterSpec with(int perNode) {
    return new ClusterSpec(
        gpu,
        operations,
        memoryBytes,
        memoryRate,
        nodeRate,
        networkRate,
        perNode,
        hostBytes,
        busRate,
        processor);
  }

  /** Returns the size in bytes of the numbers that models compute with. */
  public int numberBytes() {
    return processor ? 4 : 2;
  }

  /** What each parameter takes. */
  public Precision precision() {
    return processor ? Precision.SINGLE : Precision.MIXED;
  }
}
