package dev.muster.worker.runtime;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.ForwardingCommunicator;
import dev.muster.collectives.Groups;
import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.Topology;
import java.util.HashMap;
import java.util.Map;

/**
 * A rehearsal has as many ranks as it needs, whatever the layout. Groups along some axes have their
 * true size: trainers cut their tensors by it.
 */
final class WarmUpLayout extends ForwardingCommunicator {
  private final Topology topology;
  private final Groups groups;
  private final Groups.Spec spec;
  private final Map<String, Communicator> made = new HashMap<>();

  /**
   * Wraps a group whose ranks all run in one process.
   *
   * @param groups creates the subgroups, whose ranks also run in this process
   * @param spec the specification of {@code all}
   */
  WarmUpLayout(Communicator all, Mesh mesh, Groups groups, Groups.Spec spec) {
    super(all);
    this.topology = mesh.of(mesh.elastic() ? 2 * mesh.unit() : mesh.unit());
    this.groups = groups;
    this.spec = spec;
  }

  @Override
  public Communicator sub(String... axes) {
    int size = topology.group(0, axes).ranks().size();
    return made.computeIfAbsent(
        MeshCommunicator.name(axes),
        name ->
            Ensemble.join(
                groups,
                new Groups.Spec(
                    spec.directory(),
                    spec.group() + "." + name,
                    spec.generation(),
                    size,
                    spec.startStep(),
                    spec.bytesPerRank()),
                0));
  }

  @Override
  public void close() {
    made.values().forEach(Communicator::close);
    inner.close();
  }
}
