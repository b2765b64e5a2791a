package dev.muster.cli;

import dev.muster.master.MasterMain;
import dev.muster.master.wiring.MasterGroup;
import dev.muster.protocol.run.MasterAddresses;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.SeatStatus;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.Callable;

/** {@code muster master --seat}: a master of a named run, in a folder that its node prepared. */
final class MasterOnSeat {
  private MasterOnSeat() {}

  /** Reads the line that only a node's supervisor writes; empty for any other line. */
  static Optional<Callable<Integer>> ofRun(String[] words) {
    var values =
        ServiceArguments.values(
            words, "master --run-dir _ --seat _ --epoch _ --listen _ --attached");
    if (values.isEmpty() || !values.get(2).matches("[0-9]{1,12}")) {
      return Optional.empty();
    }
    var folder = new RunFolder(Path.of(values.get(0)));
    return ServiceArguments.address(values.get(3))
        .map(at -> () -> run(folder, values.get(1), Long.parseLong(values.get(2)), at));
  }

  /** Runs the master in this process and returns its exit code. */
  private static int run(RunFolder folder, String seat, long round, HostPort listen)
      throws IOException {
    var addresses = MasterAddresses.read(folder);
    if (round > 0 && addresses.filter(now -> now.round() > round).isPresent()) {
      return SeatStatus.SUPERSEDED;
    }
    var seats =
        addresses
            .filter(now -> now.round() == round && now.seats().containsKey(seat))
            .orElseThrow(() ->
                UserError.usage(
                    "no such seat: seat=%s round=%d file=%s; muster run --name starts these masters"
                        .formatted(seat, round, folder.masterAddresses())))
            .names();
    var group = new MasterGroup(seat, seats, round);
    return MasterMain.run(
        new MasterMain.Options(folder, listen.listening(), MasterMain.Input.ATTACHED, null, group));
  }
}
