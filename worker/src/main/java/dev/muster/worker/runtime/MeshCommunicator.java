package dev.muster.worker.runtime;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.ForwardingCommunicator;
import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.Topology;

/** A group whose ranks lie along named axes. */
final class MeshCommunicator extends ForwardingCommunicator {
  private final Topology topology;

  MeshCommunicator(Communicator all, Mesh mesh) {
    super(all);
    this.topology = mesh.of(all.worldSize());
  }

  @Override
  public Communicator sub(String... axes) {
    return new Named(inner.sub(topology.group(rank(), axes).ranks()), name(axes));
  }

  /** Such as {@code dp-tp}. */
  static String name(String... axes) {
    return String.join("-", axes);
  }

  private static final class Named extends ForwardingCommunicator {
    private final String name;

    Named(Communicator inner, String name) {
      super(inner);
      this.name = name;
    }

    @Override
    public String group() {
      return name;
    }
  }
}
