package dev.muster.master.wiring;

import static dev.muster.master.wiring.MasterMismatch.GRACE_NS;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class MasterMismatchTest {
  private static final Map<String, String> ONE = Map.of("b:1", "another token");
  private static final Map<String, String> BOTH = Map.of("b:1", "another token", "c:1", "version");

  private final MasterMismatch mismatch = new MasterMismatch(3);

  @Test
  void givenNewRun_whenOneMasterDiffers_thenThisOneExitsAfterTheGracePeriod() {
    assertThat(mismatch.look(5, false, ONE)).isEmpty();
    assertThat(mismatch.look(4 + GRACE_NS, false, ONE)).isEmpty();
    assertThat(mismatch.look(5 + GRACE_NS, false, ONE))
        .contains("master b:1 does not match: another token");
  }

  @Test
  void givenRunThatHasBegun_whenOneMasterDiffers_thenThisOneStays() {
    mismatch.look(0, true, ONE);
    assertThat(mismatch.look(100 * GRACE_NS, true, ONE)).isEmpty();
  }

  @Test
  void givenRunThatHasBegun_whenMajorityDiffers_thenThisOneExitsAndNamesAll() {
    mismatch.look(0, true, BOTH);
    assertThat(mismatch.look(GRACE_NS, true, BOTH).orElseThrow()).contains("b:1", "c:1");
  }

  @Test
  void givenEmptyDisk_whenTheLogArrivesWithinTheGracePeriod_thenThisOneStays() {
    mismatch.look(0, false, ONE);
    assertThat(mismatch.look(GRACE_NS, true, ONE)).isEmpty();
  }

  @Test
  void givenTermsOfTwoMasters_whenCompared_thenOnlyMembersAndSettingsCount() {
    var terms = SharedMasterSettings.of(List.of("a:1", "b:1"), "x.y = 1\nx.z = [secret]");
    assertThat(terms)
        .isEqualTo(SharedMasterSettings.of(List.of("b:1", "a:1"), "x { z = [secret], y = 1 }"))
        .isNotEqualTo(SharedMasterSettings.of(List.of("a:1", "c:1"), "x.y = 1\nx.z = [secret]"))
        .isNotEqualTo(SharedMasterSettings.of(List.of("a:1", "b:1"), "x.y = 2\nx.z = [secret]"))
        .doesNotContain("secret");
  }
}
