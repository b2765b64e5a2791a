package dev.muster.worker.gang.line;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.ObjectOutputStream;
import java.io.Serializable;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDate;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ValuesTest {
  private static final int SMALL = 1000;

  private final Values values = new Values(Code.class);
  @TempDir private Path folder;

  interface Code extends Serializable {
    int call(int argument);
  }

  record Point(long x, List<String> names) implements Serializable {}

  record Closed(int x) {}

  private Object travelled(Object value) throws IOException {
    var file = folder.resolve("value");
    return values.read(values.write(value, file, SMALL), file);
  }

  @Test
  void givenPlainValuesAndRecords_whenTheyTravel_thenTheyAreEqual() throws IOException {
    var value =
        List.of(
            Map.of("a", new Point(1, List.of("b")), "c", LocalDate.of(2026, 1, 2)),
            new TreeMap<>(Map.of(1.5, 'x')),
            List.of(1, 2, 3).subList(1, 3),
            Arrays.asList(null, 2f, Thread.State.NEW));
    assertThat(travelled(value)).isEqualTo(value);
    assertThat(travelled(null)).isNull();
    assertThat(folder.resolve("value")).doesNotExist();
  }

  @Test
  void givenALargeValue_whenItTravels_thenItIsInTheFile() throws IOException {
    var large = new long[SMALL];
    large[SMALL - 1] = 3;
    assertThat(travelled(large)).isEqualTo(large);
    assertThat(Files.size(folder.resolve("value"))).isGreaterThan(SMALL * Long.BYTES);
  }

  @Test
  void givenCode_whenItTravels_thenItHasWhatItCaptured() throws IOException {
    int captured = 40;
    Code sum = argument -> captured + argument;
    assertThat(((Code) travelled(sum)).call(2)).isEqualTo(42);
  }

  @Test
  void givenOtherClasses_whenWrittenOrRead_thenTheyAreRefusedByName() throws IOException {
    assertThatThrownBy(() -> travelled(List.of(new File("x"))))
        .hasMessageContaining("a java.io.File cannot travel");
    assertThatThrownBy(() -> travelled(new Closed(1))).hasMessageContaining("Closed cannot travel");
    var bytes = new ByteArrayOutputStream();
    try (var out = new ObjectOutputStream(bytes)) {
      out.writeObject(new File("x"));
    }
    assertThatThrownBy(() -> values.read(bytes.toByteArray(), folder))
        .hasMessageContaining("refused to read a value: class=class java.io.File");
  }
}
