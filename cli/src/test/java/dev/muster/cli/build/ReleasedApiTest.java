package dev.muster.cli.build;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import japicmp.cmp.JApiCmpArchive;
import japicmp.cmp.JarArchiveComparator;
import japicmp.cmp.JarArchiveComparatorOptions;
import japicmp.model.JApiClass;
import japicmp.model.JApiCompatibility;
import japicmp.model.JApiCompatibilityChange;
import japicmp.model.JApiCompatibilityChangeType;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * A program written against a released version compiles and links against this one. {@code api.jar}
 * of a release holds the public classes in the root packages of worker, collectives and master, the
 * interfaces of the beans, what the examples import, and every type of ours that these show.
 */
class ReleasedApiTest {
  /** Users call the beans but only Muster implements them, so they may gain methods. */
  private static final String BEANS = "dev.muster.master.jmx.";

  static List<String> releases() {
    return Releases.ALL;
  }

  @ParameterizedTest
  @MethodSource("releases")
  void givenAReleasedApi_whenComparedWithTheCurrentOne_thenNothingIsMissing(String release)
      throws IOException {
    var released = Releases.bytes(release, "api.jar");
    assertThat(broken(released, currentOf(released))).isEmpty();
  }

  /** The comparison must be able to fail: here a class is gone. */
  @Test
  void givenAClassThatIsGone_whenCompared_thenItIsNamed() throws IOException {
    var released = Releases.bytes(Releases.ALL.getFirst(), "api.jar");
    var current = copy(released, name -> !name.endsWith("worker/Trainer.class"));
    assertThat(broken(released, current))
        .anyMatch(line -> line.contains("dev.muster.worker.Trainer"));
  }

  private static List<String> broken(byte[] released, byte[] current) {
    var options = new JarArchiveComparatorOptions();
    options.getIgnoreMissingClasses().setIgnoreAllMissingClasses(true);
    var compared =
        new JarArchiveComparator(options)
            .compare(
                new JApiCmpArchive(released, "released.jar", "released"),
                new JApiCmpArchive(current, "current.jar", "current"));
    return compared.stream().flatMap(ReleasedApiTest::broken).toList();
  }

  private static Stream<String> broken(JApiClass type) {
    var lines = new ArrayList<String>();
    tell(type, type, "", lines);
    tell(type, type.getSuperclass(), " superclass", lines);
    type.getInterfaces().forEach(i -> tell(type, i, " " + i.getFullyQualifiedName(), lines));
    type.getFields().forEach(field -> tell(type, field, "." + field.getName(), lines));
    type.getMethods().forEach(method -> tell(type, method, "." + method.getName(), lines));
    type.getConstructors().forEach(made -> tell(type, made, " constructor", lines));
    return lines.stream();
  }

  private static void tell(
      JApiClass type, JApiCompatibility part, String name, List<String> lines) {
    var changes =
        part.getCompatibilityChanges().stream()
            .filter(change -> !change.isBinaryCompatible() || !change.isSourceCompatible())
            .filter(change -> !mayLearn(type, change))
            .map(change -> change.getType().name())
            .collect(joining(", "));
    if (!changes.isEmpty()) {
      lines.add(type.getFullyQualifiedName() + name + ": " + changes);
    }
  }

  private static boolean mayLearn(JApiClass type, JApiCompatibilityChange change) {
    return type.getFullyQualifiedName().startsWith(BEANS)
        && change.getType() == JApiCompatibilityChangeType.METHOD_ADDED_TO_INTERFACE;
  }

  /** The classes of the same names, as they are compiled now. */
  private static byte[] currentOf(byte[] released) throws IOException {
    var bytes = new ByteArrayOutputStream();
    try (var from = new ZipInputStream(new ByteArrayInputStream(released));
        var to = new ZipOutputStream(bytes)) {
      for (var entry = from.getNextEntry(); entry != null; entry = from.getNextEntry()) {
        try (var now = ReleasedApiTest.class.getResourceAsStream("/" + entry.getName())) {
          if (now != null) {
            to.putNextEntry(new ZipEntry(entry.getName()));
            now.transferTo(to);
          }
        }
      }
    }
    return bytes.toByteArray();
  }

  private static byte[] copy(byte[] jar, Predicate<String> wanted) throws IOException {
    var bytes = new ByteArrayOutputStream();
    try (var from = new ZipInputStream(new ByteArrayInputStream(jar));
        var to = new ZipOutputStream(bytes)) {
      for (var entry = from.getNextEntry(); entry != null; entry = from.getNextEntry()) {
        if (wanted.test(entry.getName())) {
          to.putNextEntry(new ZipEntry(entry.getName()));
          from.transferTo(to);
        }
      }
    }
    return bytes.toByteArray();
  }
}
