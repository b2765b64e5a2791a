package dev.muster.state.model;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.state.model.Pickle.Node;
import java.io.IOException;
import java.util.Arrays;
import org.junit.jupiter.api.Test;

/** Reads what Python's own pickler has written. */
class PickleTest {
  private static final String SCRIPT =
      """
      import collections, datetime, pickle, sys
      class Keywords(int):
          def __getnewargs_ex__(self): return (), {"base": 2}
      state = collections.OrderedDict((f"layer{n}", n) for n in range(40, 0, -1))
      state._metadata = {None: None}
      cycle = []
      cycle.append(cycle)
      others = [collections.deque([None, 7]), {1}, Keywords(), datetime.date.min, b"", 1 << 80]
      top = {"state": state, "shape": (3, 1 << 40), "cycle": cycle, "others": others}
      sys.stdout.buffer.write(pickle.dumps(top, 4))
      """;

  private static byte[] pickled() throws IOException {
    return new ProcessBuilder("python3", "-c", SCRIPT).start().getInputStream().readAllBytes();
  }

  @Test
  void givenObjectsOfAnyClass_whenParsed_thenTheyAreInertAndDictsKeepTheirOrder()
      throws IOException {
    var top = Pickle.parse(pickled()).items;

    var state = (Node) top.get("state");
    assertThat(state.items.keySet()).hasSize(40).startsWith("layer40", "layer39", "layer38");
    assertThat(state.attributes).containsKey("_metadata");
    assertThat(Pickle.elements(top.get("shape"))).containsExactly(3, 1L << 40);
    assertThat(Pickle.elements(top.get("cycle"))).containsExactly(top.get("cycle"));
    var others = Pickle.elements(top.get("others"));
    assertThat(Pickle.elements(others.getFirst())).containsExactly(null, 7);
    assertThat(((Node) others.get(3)).type).isEqualTo("datetime.date");
  }

  @Test
  void givenCutOrOldPickle_whenParsed_thenItIsRefused() throws IOException {
    var whole = pickled();
    for (int length = 0; length < whole.length; length++) {
      var cut = Arrays.copyOf(whole, length);
      assertThatThrownBy(() -> Pickle.parse(cut)).isInstanceOf(IOException.class);
    }
    assertThatThrownBy(() -> Pickle.parse("(idatetime\ndate\n.".getBytes(US_ASCII)))
        .hasMessageContaining("protocol");
  }
}
