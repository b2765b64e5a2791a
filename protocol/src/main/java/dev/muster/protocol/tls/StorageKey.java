package dev.muster.protocol.tls;

import dev.muster.protocol.wire.Secret;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Optional;
import javax.crypto.Mac;

/**
 * Signs the JSON objects that a named run keeps in its storage. The signature is one more field,
 * the last: an HMAC-SHA256 of the run's name, the file's role, and all other bytes. So a file is
 * valid neither in another run nor under another name, and readers without the key can parse it. An
 * object that may hold arguments is sealed: its field before the last has the encrypted object, and
 * the other fields have only what any reader may see.
 */
public final class StorageKey {
  private static final String FIELD = ",\"signature\":\"";

  private static final String SEALED = ",\"sealed\":\"";

  private final Mac mac;
  private final Sealing sealing;

  /**
   * Derives the key of one run.
   *
   * @param authority the seed of the run's authority, which a token for joining does not reveal
   */
  public StorageKey(Secret authority, String run) {
    this.mac = authority.derived("storage of " + run).mac();
    this.sealing = new Sealing(authority.derived("sealed storage of " + run));
  }

  /**
   * Returns an object, which must have a field, with its signature.
   *
   * @param role one line that no other file of the run has, such as its path
   */
  public byte[] sign(String role, byte[] json) {
    return signed(role, new String(json, 0, json.length - 1, StandardCharsets.ISO_8859_1));
  }

  /** Returns the visible object, signed, with the encrypted whole object in it. */
  public byte[] seal(String role, byte[] visible, byte[] whole) {
    var fields = new String(visible, 0, visible.length - 1, StandardCharsets.ISO_8859_1);
    return signed(role, fields + SEALED + sealing.seal(whole) + '"');
  }

  /** Returns the whole object if this key has sealed it, and otherwise the content as it is. */
  public byte[] open(byte[] content) {
    return sealedPart(content).flatMap(sealing::open).orElse(content);
  }

  /** Returns whether the content has the form that {@link #seal} gives it. */
  public static boolean isSealed(byte[] content) {
    return sealedPart(content).isPresent();
  }

  private static Optional<String> sealedPart(byte[] content) {
    var text = new String(content, StandardCharsets.ISO_8859_1);
    int from = text.lastIndexOf(SEALED) + SEALED.length();
    int to = text.indexOf('"', from);
    return from >= SEALED.length() && to >= 0 && text.startsWith(FIELD, to + 1)
        ? Optional.of(text.substring(from, to))
        : Optional.empty();
  }

  /** Returns whether these very bytes are a result of {@link #sign} for this role. */
  public boolean verifies(String role, byte[] content) {
    var text = new String(content, StandardCharsets.ISO_8859_1);
    int end = text.lastIndexOf(FIELD);
    return end >= 0 && MessageDigest.isEqual(signed(role, text.substring(0, end)), content);
  }

  private synchronized byte[] signed(String role, String fields) {
    var text = (role + "\n" + fields).getBytes(StandardCharsets.UTF_8);
    var signature = HexFormat.of().formatHex(mac.doFinal(text));
    return (fields + FIELD + signature + "\"}").getBytes(StandardCharsets.ISO_8859_1);
  }
}
