package dev.muster.planner;

import dev.muster.protocol.pipeline.Schedule;

/**
 * What the training program does by itself, whatever the layout.
 *
 * @param fusedAttention attention scores never leave the chip (FlashAttention and its kin)
 * @param overlapsGradients copies of the model exchange gradients while others are still computed
 * @param overlapsTensors ranks that share a matrix exchange parts while others are still computed,
 *     if they are of one node: that needs GPUs which reach each other's memory
 * @param schedule its pipeline schedule
 * @param recipe its number formats and optimizer
 * @param framework whose kernels it runs
 * @param shardGroup ranks among which ZeRO shards the states, as in hybrid sharding; 0: all
 */
public record ProgramTraits(
    boolean fusedAttention,
    boolean overlapsGradients,
    boolean overlapsTensors,
    Schedule schedule,
    Recipe recipe,
    Framework framework,
    int shardGroup) {
  /** Share of an exchange that computing does not hide. */
  static final double SEEN = 0.3;

  /** As programs are written today. */
  public static final ProgramTraits TODAY = new ProgramTraits(true, true, true);

  /** As Megatron-LM was in 2021. */
  public static final ProgramTraits EARLY = new ProgramTraits(false, true, false);

  /** With stages that go forward and back in turn. */
  public ProgramTraits(boolean fusedAttention, boolean overlapsGradients, boolean overlapsTensors) {
    this(
        fusedAttention,
        overlapsGradients,
        overlapsTensors,
        Schedule.ONE_FORWARD_ONE_BACKWARD,
        Recipe.USUAL,
        Framework.MEGATRON,
        0);
  }

  /** Returns the same with other number formats and another optimizer. */
  public ProgramTraits with(Recipe other) {
    return new ProgramTraits(
        fusedAttention, overlapsGradients, overlapsTensors, schedule, other, framework, shardGroup);
  }

  /** Returns the same with these kernels and this shard group. */
  public ProgramTraits with(Framework kernels, int group) {
    return new ProgramTraits(
        fusedAttention, overlapsGradients, overlapsTensors, schedule, recipe, kernels, group);
  }

  /** Returns among how many of so many replicas the states are sharded. */
  int shards(int replicas) {
    return shardGroup == 0 ? replicas : Math.min(shardGroup, replicas);
  }

  /** Returns whether it has the fused operators and the pipeline features of today's Megatron. */
  boolean tuned() {
    return fusedAttention && framework == Framework.MEGATRON;
  }
}
