package dev.muster.trainer.text;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;

/**
 * What a model of bytes would learn nothing from, told by the first bytes of a file: packed texts,
 * and those whose characters take two or four bytes each.
 */
final class UnsuitableText {
  private static final HexFormat HEX = HexFormat.of();

  /** Bytes that tell. */
  static final int HEAD_BYTES = 4096;

  /**
   * A way to pack texts.
   *
   * @param magic what such a file begins with
   * @param unpack command that writes the text to standard output
   */
  private record Packed(String name, byte[] magic, String unpack) {
    static Packed hex(String name, String magic, String unpack) {
      return new Packed(name, HEX.parseHex(magic), unpack);
    }
  }

  /** Signatures as in the formats' own specifications, long enough that no text begins so. */
  private static final List<Packed> PACKED =
      List.of(
          Packed.hex("gzip", "1f8b08", "gzip -dc"),
          Packed.hex("zstd", "28b52ffd", "zstd -dc"),
          Packed.hex("zip", "504b0304", "unzip -p"),
          Packed.hex("zip", "504b0506", "unzip -p"),
          Packed.hex("zip", "504b0708", "unzip -p"),
          Packed.hex("xz", "fd377a585a00", "xz -dc"),
          Packed.hex("lzma", "5d00008000", "xz -dc"),
          Packed.hex("lzip", "4c5a495001", "lzip -dc"),
          Packed.hex("lz4", "04224d18", "lz4 -dc"),
          Packed.hex("lz4", "02214c18", "lz4 -dc"),
          Packed.hex("lzop", "894c5a4f000d0a1a0a", "lzop -dc"),
          Packed.hex("compress", "1f9d", "gzip -dc"),
          Packed.hex("pack", "1f1e", "gzip -dc"),
          Packed.hex("snappy", "ff060000734e61507059", "snzip -dc"),
          Packed.hex("7-Zip", "377abcaf271c", "7z x -so"),
          Packed.hex("RAR", "526172211a07", "unrar p -inul"));

  private static final String BZIP2 = "BZh";
  private static final List<byte[]> BZIP2_BLOCKS =
      List.of(HEX.parseHex("314159265359"), HEX.parseHex("177245385090"));

  private UnsuitableText() {}

  /**
   * What is wrong and how to mend it.
   *
   * @param head first {@link #HEAD_BYTES} of the file, fewer if it is shorter
   * @param file as a shell takes it
   */
  static Optional<String> reason(byte[] head, String file) {
    return packed(head)
        .map(packed ->
            ("is packed (%s), and a model learns nothing from packed bytes; unpack it first:"
                    + " %s %s > text.txt")
                .formatted(packed.name, packed.unpack, file))
        .or(() ->
            encoding(head)
                .map(encoding ->
                    ("is in %s, and the models read bytes, many of which carry no"
                            + " information in that encoding; convert"
                            + " it first: iconv -f %s -t UTF-8 %s > text.txt")
                        .formatted(encoding, encoding, file)));
  }

  private static Optional<Packed> packed(byte[] head) {
    return bzip2(head)
        ? Optional.of(new Packed("bzip2", new byte[0], "bzip2 -dc"))
        : PACKED.stream().filter(packed -> begins(head, 0, packed.magic)).findFirst();
  }

  /** "BZh", the size of its blocks as a digit, and the mark of a block or of the end. */
  private static boolean bzip2(byte[] head) {
    return begins(head, 0, BZIP2.getBytes(StandardCharsets.US_ASCII))
        && BZIP2_BLOCKS.stream().anyMatch(mark -> begins(head, BZIP2.length() + 1, mark));
  }

  private static boolean begins(byte[] head, int at, byte[] with) {
    return head.length >= at + with.length
        && Arrays.equals(head, at, at + with.length, with, 0, with.length);
  }

  /** By its mark, or by the zeros that European texts have at every second place. */
  private static Optional<String> encoding(byte[] head) {
    if (begins(head, 0, HEX.parseHex("fffe0000")) || begins(head, 0, HEX.parseHex("0000feff"))) {
      return Optional.of("UTF-32");
    }
    if (begins(head, 0, HEX.parseHex("fffe")) || begins(head, 0, HEX.parseHex("feff"))) {
      return Optional.of("UTF-16");
    }
    var zeros = new int[4];
    for (int i = 0; i < head.length; i++) {
      zeros[i % 4] += head[i] == 0 ? 1 : 0;
    }
    int quarter = head.length / 4;
    boolean[] mostly = new boolean[4];
    boolean[] hardly = new boolean[4];
    for (int i = 0; i < 4; i++) {
      mostly[i] = quarter >= 4 && zeros[i] > quarter * 3 / 4;
      hardly[i] = zeros[i] <= quarter / 16;
    }
    if (hardly[0] && mostly[1] && mostly[2] && mostly[3]) {
      return Optional.of("UTF-32LE");
    }
    if (mostly[0] && mostly[1] && mostly[2] && hardly[3]) {
      return Optional.of("UTF-32BE");
    }
    if (hardly[0] && mostly[1] && hardly[2] && mostly[3]) {
      return Optional.of("UTF-16LE");
    }
    return mostly[0] && hardly[1] && mostly[2] && hardly[3]
        ? Optional.of("UTF-16BE")
        : Optional.empty();
  }
}
