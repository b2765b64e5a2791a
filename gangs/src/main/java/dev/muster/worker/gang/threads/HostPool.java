package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** Has the hosts of all islands, and the data of their programs. Any thread. */
interface HostPool extends AutoCloseable {
  /**
   * One host.
   *
   * @param number in its island
   * @param island takes what the host tells
   */
  record Place(String name, int number, int devices, Consumer<GangMessage.ToIsland> island) {
    @Override
    public String toString() {
      return name + "/" + number;
    }

    /** Its devices are gone. */
    void lost() {
      island.accept(new GangMessage.HostLost(number));
    }
  }

  /** A host as others see it. */
  interface Host {
    void tell(GangMessage.ToHost message);

    /** Ends it for good, with its devices. */
    void stop();
  }

  Host start(Place place);

  /** Returns when all hosts that were started can compute. */
  default void ready() {}

  /**
   * A program that will be ordered.
   *
   * @throws IllegalArgumentException its work cannot be done here
   */
  void begin(ProgramId id, Program program, StageWork work);

  /** All of it is computed: gives its user what no stage got. */
  void finish(ProgramId id, CompletableFuture<Map<String, List<Object>>> result);

  /** It ended early. */
  void lose(ProgramId id, String why);

  /** Ends all hosts. */
  @Override
  void close();
}
