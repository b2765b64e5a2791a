package dev.muster.master.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class AnnouncementsTest {
  private static final long TICK_NS = 500_000_000L;
  private static final Announcement ALONE = new Announcement("a", "a:1", 1, List.of(1L));

  private final Announcements own = new Announcements();

  @Test
  void givenNoChange_whenEveryOtherIsLost_thenTheFewThatAreSentKeepItRecent() {
    var other = new Announcements();
    int sent = 0;
    for (long nowNs = 0; nowNs < 120 * TICK_NS; nowNs += TICK_NS) {
      if (own.sends(nowNs, ALONE) && sent++ % 2 == 0) {
        other.received(nowNs, ALONE);
      }
      assertThat(other.recent(nowNs)).containsKey("a");
    }
    assertThat(sent).isEqualTo(40);
  }

  @Test
  void givenAnotherMember_thenItIsAnnouncedAtOnce() {
    own.sends(0, ALONE);
    assertThat(own.sends(TICK_NS, new Announcement("a", "a:1", 1, List.of(1L, 2L)))).isTrue();
  }
}
