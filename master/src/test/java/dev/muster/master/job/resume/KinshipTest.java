package dev.muster.master.job.resume;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class KinshipTest {
  @ParameterizedTest
  @CsvSource({
    "'', false, SAME",
    "has_ended, false, SAME",
    "has_ended has_several, false, SAME",
    "other_folder other_arguments other_call, false, SAME",
    "has_ended other_call, true, SAME",
    "other_name, false, SAME",
    "has_ended other_name, false, RENAMED",
    "has_ended other_name accepts_changes, false, SAME",
    "has_several other_name edited, false, RENAMED",
    "has_ended other_folder, false, UNCLEAR",
    "has_ended other_call, false, UNCLEAR",
    "has_ended other_turn, false, ANOTHER",
    "has_ended other_folder other_arguments, false, ANOTHER",
    "has_several other_call, false, ANOTHER",
    "has_several other_name, false, ANOTHER",
    "has_ended other_script other_name, false, ANOTHER",
    "other_script other_name, false, CHANGED",
    "has_ended same_generation, false, ANOTHER",
    "same_generation, false, SAME",
    "skips_first, false, ANOTHER",
    "in_place other_inputs, false, SAME",
    "in_place has_ended has_several other_libraries, false, SAME",
    "in_place other_inputs other_folder, false, LIKELY_SAME",
    "in_place has_ended other_inputs, false, LIKELY_SAME",
    "in_place has_ended other_folder, false, LIKELY_SAME",
    "in_place has_several other_inputs other_libraries other_folder, false, LIKELY_SAME",
    "in_place other_turn, false, SAME",
    "in_place has_ended other_turn, false, ANOTHER",
    "in_place has_several other_turn other_inputs other_libraries, false, ANOTHER",
    "in_place has_several other_inputs, false, ANOTHER",
    "in_place has_several other_folder, false, ANOTHER",
    "in_place has_ended other_inputs other_folder, false, ANOTHER"
  })
  void givenTheSignsOfRanks_thenStateGoesOnlyToItsOwnTraining(
      String signs, boolean hasOwnCheckpoint, Kinship expected) {
    var seen = Sign.named(List.of(signs.split(" ")));
    assertThat(Kinship.of(seen, hasOwnCheckpoint)).isEqualTo(expected);
  }
}
