package dev.muster.cli.rendezvous;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.muster.protocol.tls.Sealing;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.SmallFiles.Credential;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.util.HexFormat;
import java.util.Optional;
import java.util.UUID;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.PBEKeySpec;

/**
 * The token of a single node on an object store, for the host on which the run resumes. It is
 * encrypted with the user's credential for the store, which that host has too, and which the other
 * users of the bucket lack. Nothing is stored with a temporary credential.
 */
public record BucketToken(SmallFiles files) {
  /** The secret of a self-hosted store may be a password, which a reader could try to guess. */
  private static final int PBKDF2_ITERATIONS = 210_000;

  /** Stores the token, unless it is there for this credential. */
  public void keep(Token token) throws IOException {
    var credential = files.lastingCredential().orElse(null);
    var authority = HexFormat.of().formatHex(token.authority());
    if (credential != null && files.read(path(credential, authority)).isEmpty()) {
      var sealed = sealing(credential, authority).seal(token.text().getBytes(UTF_8));
      files.write(path(credential, authority), sealed.getBytes(UTF_8));
    }
  }

  /** Returns the token that a record names, if it was stored with this credential. */
  public Optional<Token> of(RunRecord record) throws IOException {
    var credential = files.lastingCredential().orElse(null);
    var authority = record.attempt().authority();
    if (credential == null || authority == null || !authority.matches("[0-9a-f]{64}")) {
      return Optional.empty();
    }
    return files
        .read(path(credential, authority))
        .flatMap(sealed -> sealing(credential, authority).open(new String(sealed, UTF_8)))
        .map(text -> Token.parse(new String(text, UTF_8)));
  }

  private static String path(Credential credential, String authority) {
    return "keys/" + authority + "." + UUID.nameUUIDFromBytes(credential.id().getBytes(UTF_8));
  }

  private static Sealing sealing(Credential credential, String salt) {
    var password = credential.secret().toCharArray();
    var spec =
        new PBEKeySpec(password, salt.getBytes(UTF_8), PBKDF2_ITERATIONS, Secret.BYTES * Byte.SIZE);
    try {
      var key = SecretKeyFactory.getInstance("PBKDF2WithHmacSHA512").generateSecret(spec);
      return new Sealing(Secret.of(key.getEncoded()));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every JDK has PBKDF2", e);
    }
  }
}
