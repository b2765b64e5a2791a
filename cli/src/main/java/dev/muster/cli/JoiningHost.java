package dev.muster.cli;

import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Identity;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.host.Credentials;
import dev.muster.worker.link.HostEnrollment;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/** Joins a host to a run: waits for the master, presents the token, and creates the folder. */
final class JoiningHost {
  private static final long PAUSE_NS = TimeUnit.MILLISECONDS.toNanos(500);

  private JoiningHost() {}

  /**
   * Asks the masters in turn until one answers.
   *
   * @param say gets a line when the host has to wait
   * @throws UserError the master refuses, or does not answer within {@code minutes}
   */
  static HostEnrollment join(
      List<HostPort> masters, Token token, int minutes, Consumer<String> say) {
    long sinceNs = System.nanoTime();
    String printedReason = "";
    for (int next = 0; ; next++) {
      var master = masters.get(next % masters.size());
      try {
        return HostEnrollment.with(token, new InetSocketAddress(master.host(), master.port()));
      } catch (HostEnrollment.RefusedException refused) {
        throw UserError.failed(
            "cannot join: master=" + master.text() + " reason=" + refused.getMessage());
      } catch (IOException notYet) {
        var reason = String.valueOf(notYet.getMessage());
        if (!reason.equals(printedReason)) {
          printedReason = reason;
          say.accept("waiting for the master: address=" + master.text() + " reason=" + reason);
        }
        if (System.nanoTime() - sinceNs > TimeUnit.MINUTES.toNanos(minutes)) {
          throw UserError.failed(
              ("no master after %d min: address=%s reason=%s; is it started, and does a firewall"
                      + " let this port through?")
                  .formatted(minutes, master.text(), reason));
        }
        LockSupport.parkNanos(PAUSE_NS);
      }
    }
  }

  /**
   * The folder of the run on this host, with the secret that the run's own protocols need.
   *
   * @param root null: below {@code runs/}, by the name of the run
   */
  static RunFolder folder(Path root, HostEnrollment joining) throws IOException {
    var folder =
        new RunFolder(root == null ? Path.of("runs", joining.admission().run().name()) : root);
    Files.createDirectories(
        folder.root(),
        PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
    if (!Files.exists(folder.secret())) {
      joining.admission().secret().write(folder.secret());
      RunFiles.writeText(folder.signed(), "");
    } else if (!Secret.read(folder.secret()).equals(joining.admission().secret())) {
      throw UserError.usage(
          "the folder belongs to another run: folder="
              + folder.root()
              + "; choose a new one with --run-dir");
    }
    CheckpointTrust.upgrade(folder);
    return folder;
  }

  /** Returns the credentials of a host that has joined; the masters renew its certificate. */
  static Credentials credentials(HostEnrollment joining, List<HostPort> masters) {
    return new Credentials(joining.own(), former -> renewed(former, masters));
  }

  private static Identity renewed(Identity former, List<HostPort> masters) throws IOException {
    var unreached = new IOException("no master issued a certificate");
    for (var master : masters) {
      try {
        return HostEnrollment.again(former, new InetSocketAddress(master.host(), master.port()))
            .own();
      } catch (IOException e) {
        unreached.addSuppressed(e);
      }
    }
    throw unreached;
  }
}
