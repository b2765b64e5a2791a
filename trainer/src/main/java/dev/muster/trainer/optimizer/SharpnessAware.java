package dev.muster.trainer.optimizer;

import dev.muster.collectives.Communicator;
import dev.muster.trainer.settings.Settings;
import dev.muster.worker.NamedTensor;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;

/**
 * Looks for flat minima: beside the gradient where the model is, it uses the one at the worst place
 * nearby (Yue et al., "Sharpness-Aware Minimization Revisited", KDD 2023). So a step has two
 * passes: between them the caller goes {@link #away}.
 *
 * <p>The way there is that of the gradient of all ranks, so that a step does not depend on how many
 * there are. The other place is a copy: what the state holds does not change before {@link #apply}.
 */
public final class SharpnessAware implements Optimizer {
  static final String WORD = "wsam";

  private final AdamW adamW;
  private final ReplicatedOptimizer base;
  private final ModelState state;
  private final ModelState elsewhere;
  private final Arena arena = Arena.ofShared();
  private final List<MemorySegment> here; // gradients of the first pass
  private List<MemorySegment> gradients;
  private double norm;

  /**
   * The hyperparameters of weighted SAM.
   *
   * @param distance how far the parameters are perturbed (rho)
   * @param weight the weight of the sharpness term (gamma), below 1; 0.5 is plain SAM, 0 AdamW
   *     alone
   */
  public record Config(double distance, double weight) {
    static Config from(Settings settings) {
      return new Config(
          settings.number("rho", 0.05, 0, 1e3), settings.number("gamma", 0.9, 0, 0.999));
    }

    double factor() {
      return weight / (1 - weight);
    }
  }

  /** Around AdamW. */
  public SharpnessAware(AdamW.Config config, ModelState state) {
    this.adamW = new AdamW(config);
    this.base = new ReplicatedOptimizer(adamW, state);
    this.state = state;
    long bytes = state.parameters().byteSize();
    this.elsewhere = new ModelState(state.layout(), arena.allocate(bytes, 64));
    this.here = new ModelState(state.layout(), arena.allocate(bytes, 64)).bySlot();
  }

  /** Parameters of the second pass. */
  public ModelState elsewhere() {
    return elsewhere;
  }

  /**
   * After {@link #reduce} of the first pass: puts the parameters of the other place there.
   *
   * @return for the second pass what {@link #cleared} is for the first
   */
  public List<MemorySegment> away() {
    norm = base.norm(base.held().shards());
    float way = adamW.way(norm);
    for (int slot = 0; slot < here.size(); slot++) {
      here.get(slot).copyFrom(gradients.get(slot));
      FloatSums.sum(state.bySlot().get(slot), way, here.get(slot), elsewhere.bySlot().get(slot));
    }
    return base.cleared();
  }

  @Override
  public void apply(long step) {
    final double normThere = base.norm(base.held().shards());
    for (int slot = 0; slot < here.size(); slot++) {
      // The steps of AdamW and of the sharpness add up, whichever is first.
      var other = elsewhere.bySlot().get(slot);
      other.copyFrom(gradients.get(slot));
      gradients.get(slot).copyFrom(here.get(slot));
    }
    base.apply(step, norm);
    for (int slot = 0; slot < here.size(); slot++) {
      var there = elsewhere.bySlot().get(slot);
      adamW.addSharpness(state.bySlot().get(slot), here.get(slot), norm, there, normThere, step);
    }
  }

  @Override
  public List<NamedTensor> moments() {
    return base.moments();
  }

  @Override
  public void joined(Communicator communicator) {
    base.joined(communicator);
  }

  @Override
  public List<MemorySegment> cleared() {
    gradients = base.cleared();
    return gradients;
  }

  @Override
  public void complete(int slot) {
    base.complete(slot);
  }

  @Override
  public float reduce(float lossPart) {
    return base.reduce(lossPart);
  }

  @Override
  public void prepare(long step) {
    base.prepare(step);
  }

  @Override
  public void close() {
    base.close();
    arena.close();
  }
}
