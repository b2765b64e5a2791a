package dev.muster.worker.link;

import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.tls.Admission;
import dev.muster.protocol.tls.CertificateApplicant;
import dev.muster.protocol.tls.Identity;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Handshake;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.security.cert.CertificateException;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocket;

/**
 * How a host becomes a member of a run: it asks the master for a certificate. Blocks for seconds at
 * most.
 *
 * @param admission what the master said
 * @param own what this host shows of itself from now on
 * @param local the address of this host on its way to the master
 */
public record HostEnrollment(Admission admission, Identity own, InetAddress local) {
  private static final int CONNECT_MS = 5_000;
  private static final int LIMIT_MS = 20_000; // as the master's, see LinkLimits

  /** The master has answered, and trying again is of no use. */
  public static final class RefusedException extends IOException {
    private static final long serialVersionUID = 1;

    RefusedException(String reason, Exception cause) {
      super(reason, cause);
    }
  }

  /**
   * With a token, whose hash proves the master before the secret is said.
   *
   * @throws RefusedException the master is another one, or does not take the token
   * @throws IOException it cannot be reached now
   */
  public static HostEnrollment with(Token token, InetSocketAddress master) throws IOException {
    return ask(Tls.stranger(token), token.secret(), master);
  }

  /** With the certificate that this host has, for a newer one. */
  public static HostEnrollment again(Identity former, InetSocketAddress master) throws IOException {
    return ask(Tls.towardsMaster(() -> former), new byte[Token.BYTES], master);
  }

  private static HostEnrollment ask(SSLContext tls, byte[] secret, InetSocketAddress master)
      throws IOException {
    if (master.isUnresolved()) {
      throw new IOException("unknown host: host=" + master.getHostString());
    }
    var applicant = new CertificateApplicant();
    try (var plain = new Socket()) {
      plain.connect(master, CONNECT_MS);
      plain.setSoTimeout(LIMIT_MS);
      var socket =
          (SSLSocket)
              tls.getSocketFactory()
                  .createSocket(plain, master.getHostString(), master.getPort(), true);
      socket.setEnabledProtocols(new String[] {"TLSv1.3"});
      socket.startHandshake();
      socket.getOutputStream().write(Frames.encode(Handshake.join(secret, applicant.publicKey())));
      var answer = frame(new DataInputStream(socket.getInputStream()));
      var refusal = Handshake.refusal(answer);
      if (refusal.isPresent() && Handshake.isForNow(answer)) {
        throw new IOException(refusal.get());
      }
      if (refusal.isPresent()) {
        throw new RefusedException(refusal.get(), null);
      }
      var admission = Admission.of(answer);
      return new HostEnrollment(admission, applicant.identity(admission), plain.getLocalAddress());
    } catch (SSLException e) {
      throw explained(e);
    }
  }

  private static byte[] frame(DataInputStream in) throws IOException {
    int length = in.readInt();
    if (length < 1 || length > Admission.BYTES_MAX) {
      throw new RefusedException("not an admission: bytes=" + length, null);
    }
    var bytes = new byte[length];
    in.readFully(bytes);
    return bytes;
  }

  private static IOException explained(SSLException e) {
    for (Throwable cause = e; cause != null; cause = cause.getCause()) {
      if (cause instanceof CertificateException) {
        return new RefusedException(cause.getMessage(), e);
      }
    }
    return String.valueOf(e.getMessage()).contains("SSL message")
        ? new RefusedException(
            "the master does not speak TLS: it listens on its own host only, and takes --secret", e)
        : e;
  }
}
