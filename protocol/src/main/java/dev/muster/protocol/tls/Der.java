package dev.muster.protocol.tls;

import java.io.ByteArrayOutputStream;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;

/** Writes the few forms of DER (X.690) that a certificate consists of; the JDK reads them. */
final class Der {
  private static final int SEQUENCE = 0x30;
  private static final int YEAR_OF_LONG_TIMES = 2050; // RFC 5280, 4.1.2.5

  private Der() {}

  /** What has a length of its own: tag, length, then the parts. */
  static byte[] tagged(int tag, byte[]... parts) {
    var content = joined(parts);
    var out = new ByteArrayOutputStream();
    out.write(tag);
    if (content.length < 0x80) {
      out.write(content.length);
    } else {
      var length = BigInteger.valueOf(content.length).toByteArray();
      int zero = length[0] == 0 ? 1 : 0;
      out.write(0x80 | length.length - zero);
      out.write(length, zero, length.length - zero);
    }
    out.writeBytes(content);
    return out.toByteArray();
  }

  static byte[] sequence(byte[]... parts) {
    return tagged(SEQUENCE, parts);
  }

  static byte[] integer(BigInteger value) {
    return tagged(0x02, value.toByteArray());
  }

  /**
   * An object identifier.
   *
   * @param encoded as X.690 has it, such as 55 04 03 for 2.5.4.3
   */
  static byte[] oid(int... encoded) {
    var bytes = new byte[encoded.length];
    for (int i = 0; i < bytes.length; i++) {
      bytes[i] = (byte) encoded[i];
    }
    return tagged(0x06, bytes);
  }

  static byte[] text(String value) {
    return tagged(0x0C, value.getBytes(StandardCharsets.UTF_8));
  }

  static byte[] octets(byte[] content) {
    return tagged(0x04, content);
  }

  /**
   * Encodes a BIT STRING.
   *
   * @param unused the number of unused bits in the last byte
   */
  static byte[] bits(int unused, byte[] content) {
    return tagged(0x03, new byte[] {(byte) unused}, content);
  }

  static byte[] yes() {
    return tagged(0x01, new byte[] {(byte) 0xFF});
  }

  /** To the second, in UTC. */
  static byte[] time(Instant instant) {
    var at = instant.atOffset(ZoneOffset.UTC);
    boolean isLong = at.getYear() >= YEAR_OF_LONG_TIMES;
    var format = DateTimeFormatter.ofPattern((isLong ? "uuuu" : "uu") + "MMddHHmmss'Z'");
    return tagged(isLong ? 0x18 : 0x17, format.format(at).getBytes(StandardCharsets.US_ASCII));
  }

  private static byte[] joined(byte[]... parts) {
    var out = new ByteArrayOutputStream();
    for (var part : parts) {
      out.writeBytes(part);
    }
    return out.toByteArray();
  }
}
