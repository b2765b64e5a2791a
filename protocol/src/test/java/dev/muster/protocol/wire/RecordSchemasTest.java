package dev.muster.protocol.wire;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.wire.WireCodec.Registration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Bytes that one version wrote and another, with other records, reads. */
class RecordSchemasTest {
  enum Colour {
    RED,
    GREEN
  }

  record Old(long gone, NodeId node, Colour colour, List<Map<String, Long>> tables, byte[] raw) {}

  record Empty() {}

  enum Mixed {
    BLUE,
    GREEN,
    RED
  }

  record New(
      List<Map<String, Long>> tables,
      int later,
      String text,
      Mixed colour,
      NodeId node,
      Empty none,
      byte[] raw) {}

  private static List<Registration> types(Class<?> record, Class<?> colour) {
    return List.of(
        new Registration(record, 200),
        new Registration(colour, 201),
        new Registration(Empty.class, 202));
  }

  @Test
  void givenRecordsThatChanged_whenOldBytesAreRead_thenWhatKeptItsNameIsThere() throws Exception {
    var old = types(Old.class, Colour.class);
    var shapes = RecordSchemas.parse(RecordSchemas.current(old).text());
    assertThat(shapes.text())
        .isEqualTo(RecordSchemas.current(old).text())
        .contains("200 gone:long node:20? colour:201? tables:[{String,Long}]? raw:bytes?\n")
        .contains("201 RED GREEN\n202\n");
    var tables = List.of(Map.of("a", 1L, "b", 2L), Map.<String, Long>of());
    var bytes =
        new WireCodec(old)
            .encode(new Old(7, new NodeId("n1"), Colour.GREEN, tables, new byte[] {1, 2}));
    var reader = new WireCodec(types(New.class, Mixed.class), shapes);
    var read = (New) reader.decode(bytes);
    assertThat(read.raw()).containsExactly(1, 2);
    assertThat(read)
        .isEqualTo(new New(tables, 0, "", Mixed.GREEN, new NodeId("n1"), null, read.raw()));
    assertThat(reader.decode(new WireCodec(old).encode(new Empty()))).isEqualTo(new Empty());
  }
}
