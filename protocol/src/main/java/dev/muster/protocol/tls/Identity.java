package dev.muster.protocol.tls;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;

/**
 * What a process shows of itself in TLS.
 *
 * @param chain its own certificate, then that of the authority
 */
public record Identity(PrivateKey key, List<X509Certificate> chain) {
  private static final Pattern BLOCK =
      Pattern.compile("-----BEGIN ([A-Z ]+)-----([^-]+)-----END \\1-----");

  /** Returns the certificate of the authority. */
  public X509Certificate authority() {
    return chain.getLast();
  }

  /** Whether it is time for a new certificate: a third of this one's time has passed. */
  public boolean ages(Instant now) {
    var own = chain.getFirst();
    var end = own.getNotAfter().toInstant();
    return Duration.between(now, end).compareTo(Authority.VALIDITY.multipliedBy(2).dividedBy(3))
        < 0;
  }

  /** Replaces the file, mode 0600, PEM. */
  public void write(Path file) throws IOException {
    var text = new StringBuilder(pem("PRIVATE KEY", key.getEncoded()));
    try {
      for (var certificate : chain) {
        text.append(pem("CERTIFICATE", certificate.getEncoded()));
      }
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("a certificate that was read cannot be written", e);
    }
    var beside = file.resolveSibling("." + file.getFileName() + ".new");
    Files.deleteIfExists(beside);
    Files.createFile(
        beside, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    Files.writeString(beside, text, StandardCharsets.US_ASCII);
    Files.move(beside, file, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
  }

  private static String pem(String kind, byte[] bytes) {
    var lines = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(bytes);
    return "-----BEGIN " + kind + "-----\n" + lines + "\n-----END " + kind + "-----\n";
  }

  /**
   * Reads what {@link #write} wrote.
   *
   * @throws IOException missing, or something else
   */
  public static Identity read(Path file) throws IOException {
    var blocks = BLOCK.matcher(Files.readString(file, StandardCharsets.US_ASCII));
    PrivateKey key = null;
    var chain = new ArrayList<X509Certificate>();
    try {
      while (blocks.find()) {
        var bytes = Base64.getMimeDecoder().decode(blocks.group(2));
        if (blocks.group(1).equals("PRIVATE KEY")) {
          key = KeyFactory.getInstance("Ed25519").generatePrivate(new PKCS8EncodedKeySpec(bytes));
        } else {
          chain.add(certificate(bytes));
        }
      }
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new IOException("not an identity: file=" + file, e);
    }
    if (key == null || chain.size() != 2) {
      throw new IOException("not an identity: file=" + file + " certificates=" + chain.size());
    }
    return new Identity(key, List.copyOf(chain));
  }

  static X509Certificate certificate(byte[] der) throws GeneralSecurityException {
    return (X509Certificate)
        CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(der));
  }

  @Override
  public String toString() {
    return "Identity[" + chain.getFirst().getSubjectX500Principal() + "]";
  }
}
