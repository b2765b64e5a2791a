package dev.muster.cli;

import dev.muster.master.wiring.MasterGroup;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** Several masters of a run, as they are typed on each of their hosts. */
final class MasterAddressList {
  private static final Set<Integer> NUMBERS = Set.of(1, 3, 5);

  private MasterAddressList() {}

  static String text(List<HostPort> masters) {
    return masters.stream().map(HostPort::text).collect(Collectors.joining(","));
  }

  /**
   * Which of them this one is: the one on this host.
   *
   * @param listen says it where several are on this host
   */
  static MasterGroup group(List<HostPort> masters, HostPort listen) {
    if (!NUMBERS.contains(masters.size()) || new HashSet<>(masters).size() < masters.size()) {
      throw UserError.usage(
          "bad --masters: expected=1, 3 or 5 different addresses actual=" + text(masters));
    }
    if (masters.stream().anyMatch(master -> master.port() == 0)) {
      throw UserError.usage("bad --masters: each needs its port: actual=" + text(masters));
    }
    var here = masters.stream().filter(master -> OwnAddress.isOwn(master.host())).toList();
    if (here.size() != 1 && !here.contains(listen)) {
      throw UserError.usage(
          here.isEmpty()
              ? "none of the masters is on this host: masters="
                  + text(masters)
                  + " own="
                  + String.join(", ", OwnAddress.all())
              : "cannot determine which of the masters this is; specify it with --listen: "
                  + text(here));
    }
    var own = here.contains(listen) ? listen : here.getFirst();
    return new MasterGroup(own.text(), masters.stream().map(HostPort::text).toList());
  }

  /** The folder of a new run, on the host of one of its masters. */
  static RunFolder create(Path root, JobFile job, Token token) {
    var secret =
        token == null
            ? null
            : token
                .secretOfRun()
                .orElseThrow(() ->
                    UserError.usage(
                        "this token is for joining an existing run; create one for a new run with"
                            + " muster token"));
    if (secret == null) {
      throw UserError.usage(
          "the masters of a run need the same token: create one with muster token > FILE, and set"
              + " MUSTER_TOKEN=FILE on each host");
    }
    return NewRun.create(root, job, secret);
  }

  /** A run that had several masters has its journal with them. */
  static void requireSame(RunFolder folder, List<HostPort> masters) throws IOException {
    boolean had = Files.exists(folder.journalOfMasters());
    boolean ran = Files.exists(folder.master());
    if (ran && had != !masters.isEmpty()) {
      throw UserError.usage(
          had
              ? "the run has several masters: folder="
                  + folder.root()
                  + "; pass the same --masters as when it was started"
              : "the run was started with one master: folder="
                  + folder.root()
                  + "; omit --masters");
    }
  }
}
