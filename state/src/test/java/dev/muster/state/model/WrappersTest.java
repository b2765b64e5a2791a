package dev.muster.state.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class WrappersTest {
  private static Wrappers wrappers(Set<String> dataParallel, String... keys) {
    var dict = new StateDict();
    dict.dataParallel = dataParallel;
    Stream.of(keys).forEach(key -> dict.tensors.put(key, new StateDict.Entry(key, List.of(), "")));
    return new Wrappers(dict);
  }

  private static List<String> plain(Set<String> dataParallel, String... keys) {
    return Stream.of(keys).map(wrappers(dataParallel, keys)::plain).toList();
  }

  @Test
  void givenNestedPrivateAttributes_whenUnwrapped_thenOnlyWholeSegmentsAreRemoved() {
    assertThat(
            plain(
                Set.of(),
                "_fsdp_wrapped_module.a._checkpoint_wrapped_module._orig_mod.weight",
                "_fsdp_wrapped_module.my_orig_mod.bias"))
        .containsExactly("a.weight", "my_orig_mod.bias");
  }

  @Test
  void givenRecordedWrappers_whenUnwrapped_thenModulesOfTheUserStay() {
    assertThat(plain(Set.of("_orig_mod"), "_orig_mod.module.module.weight"))
        .containsExactly("module.weight");
    assertThat(plain(Set.of("", "module.a"), "module.a.module.bias", "module.b.module.bias"))
        .containsExactly("a.bias", "b.module.bias");
  }

  @Test
  void givenNoRecord_whenUnwrapped_thenACommonPrefixGoesAndTheRestIsNoted() {
    String[] keys = {"_orig_mod.module.a.weight", "_orig_mod.module.b.module.weight"};
    assertThat(plain(null, keys)).containsExactly("a.weight", "b.module.weight");
    assertThat(wrappers(null, keys).notes()).hasSize(2).anyMatch(n -> n.contains("b.module"));
    assertThat(plain(null, "module.weight", "head.weight"))
        .containsExactly("module.weight", "head.weight");
  }

  @Test
  void givenAnAveragedModelOfDdp_whenUnwrapped_thenItsCounterHasNoKey() {
    assertThat(plain(Set.of("module"), "n_averaged", "module.module.weight"))
        .containsExactly("", "weight");
  }

  @Test
  void givenAParameterNamedModule_whenUnwrapped_thenItKeepsItsName() {
    assertThat(plain(null, "module")).containsExactly("module");
  }
}
