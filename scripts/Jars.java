import java.io.BufferedOutputStream;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.jar.Attributes;
import java.util.jar.Manifest;
import java.util.regex.Pattern;
import java.util.zip.CRC32;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;

/**
 * Writes jars for an archive: {@code java Jars.java FOLDER JAR...}. The jars are not compressed,
 * since the archive compresses them better together. The manifest of the command's jar points to
 * the libraries in its folder, and to Muster's modules in the installation's Maven repository.
 */
final class Jars {
  private static final String MANIFEST = "META-INF/MANIFEST.MF";

  /** Muster calls only two of CUDA's libraries; the others would be a tenth of the archive. */
  private static final Pattern CUDA = Pattern.compile(".*/cuda-[^/]*linux[^/]*\\.jar");

  private static final Pattern UNUSED = Pattern.compile(".*/libjni(?!cudart|nccl|javacpp).*\\.so");

  /**
   * The jar of the module state stays with the libraries, since it finds muster-storage next to it.
   */
  private static final Pattern MODULE = Pattern.compile("lib/(muster-(?!state)\\w+)-(\\S+)\\.jar");

  private static final String IN_REPOSITORY = "../maven/dev/muster/$1/$2/$1-$2.jar";

  private Jars() {}

  public static void main(String[] arguments) throws IOException {
    var folder = Path.of(arguments[0]);
    for (int i = 1; i < arguments.length; i++) {
      var jar = Path.of(arguments[i]);
      copy(jar, folder.resolve(jar.getFileName()));
    }
  }

  private static void copy(Path from, Path to) throws IOException {
    boolean cuda = CUDA.matcher(from.toString()).matches();
    try (var in = new ZipFile(from.toFile());
        var out = new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(to)))) {
      out.setMethod(ZipOutputStream.STORED);
      for (var entry : Collections.list(in.entries())) {
        if (entry.isDirectory() || cuda && UNUSED.matcher(entry.getName()).matches()) {
          continue;
        }
        byte[] content = in.getInputStream(entry).readAllBytes();
        store(out, entry, entry.getName().equals(MANIFEST) ? asInstalled(content) : content);
      }
    }
  }

  private static void store(ZipOutputStream out, ZipEntry as, byte[] content) throws IOException {
    var crc = new CRC32();
    crc.update(content);
    var entry = new ZipEntry(as.getName());
    entry.setTime(as.getTime());
    entry.setSize(content.length);
    entry.setCrc(crc.getValue());
    out.putNextEntry(entry);
    out.write(content);
    out.closeEntry();
  }

  private static byte[] asInstalled(byte[] manifest) throws IOException {
    var read = new Manifest(new ByteArrayInputStream(manifest));
    var classPath = read.getMainAttributes().getValue(Attributes.Name.CLASS_PATH);
    if (classPath == null) {
      return manifest;
    }
    var installed = MODULE.matcher(classPath).replaceAll(IN_REPOSITORY).replace("lib/", "");
    read.getMainAttributes().put(Attributes.Name.CLASS_PATH, installed);
    var written = new ByteArrayOutputStream();
    read.write(written);
    return written.toByteArray();
  }
}
