package dev.muster.protocol.run;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.io.IOException;
import java.util.Optional;

/**
 * What a master of a named run reports to its node's supervisor: {@link RunFolder#seatStatus}. It
 * is written once the master listens, and again whenever the leader changes.
 *
 * @param pid the master's process id; the file outlives the process
 * @param address IP:PORT at which it listens
 * @param founded whether the masters of all seats have met, which the first election waits for
 * @param leader the seat of the leader; empty while this master knows of none
 */
public record SeatStatus(
    long pid,
    @JsonProperty("epoch") long round,
    String seat,
    String address,
    boolean founded,
    String leader) {

  /** The exit code of a master whose round is over or whose seat was taken. The run continues. */
  public static final int SUPERSEDED = 76;

  /** Reads that of a run folder; empty if no master has written one. */
  public static Optional<SeatStatus> read(RunFolder folder) throws IOException {
    return RunFiles.read(folder.seatStatus(), SeatStatus.class);
  }
}
