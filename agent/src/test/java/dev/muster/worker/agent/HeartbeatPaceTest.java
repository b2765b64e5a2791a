package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.BEAT_NS;
import static dev.muster.worker.agent.AgentFixture.LEASE_NS;
import static dev.muster.worker.agent.AgentFixture.NODE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.message.ToAgent;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class HeartbeatPaceTest {
  private static HeartbeatPace at(String door) {
    var pace =
        new HeartbeatPace(
            new AgentSettings(NODE, 1, "host", 2, 0, "", List.of(), "", door, NodeLine.NONE));
    pace.linkedTo(door.startsWith("127.") ? "127.0.0.1" : "192.0.2.9");
    return pace;
  }

  private static long beatsInOneMinute(HeartbeatPace pace, long generation, long leaseNs) {
    var fixture = new AgentFixture();
    fixture.groups = JobSpec.Groups.TRAINER;
    var terms = new ToAgent.Welcome(AgentFixture.RUN, 1, leaseNs, BEAT_NS, fixture.job());
    var form = new ToAgent.Form(AgentFixture.group(generation, 0, 1), 0, -1, List.of());
    var group = LocalGroup.of(form, NODE);
    return LongStream.iterate(0, at -> at < 120 * BEAT_NS, at -> at + pace.nextNs(terms, group))
        .count();
  }

  @Test
  void givenOneHost_whenItsGroupLasts_thenFewerHeartbeatsAreSent_untilTheNextGroup() {
    var pace = at("127.0.0.1:1");
    assertThat(beatsInOneMinute(pace, 1, LEASE_NS)).isEqualTo(60);
    assertThat(beatsInOneMinute(pace, 1, LEASE_NS)).isEqualTo(40);
    assertThat(beatsInOneMinute(pace, 2, LEASE_NS)).isEqualTo(60);
  }

  @Test
  void givenOneHostThatOthersMayJoin_whenItHasTheMaster_thenFewerAreSent_untilAnotherLeads() {
    var pace = at("192.0.2.10:1");
    pace.linkedTo("192.0.2.10");
    assertThat(beatsInOneMinute(pace, 1, LEASE_NS)).isEqualTo(60);
    pace.linkedTo("192.0.2.1");
    assertThat(beatsInOneMinute(pace, 1, LEASE_NS)).isEqualTo(120);
  }

  @Test
  void givenAllRanksOnTheMastersHost_whenAnotherHostWaits_thenAllAreSent() {
    var pace = at("192.0.2.10:1");
    pace.linkedTo("192.0.2.10");
    pace.probesOthers();
    assertThat(beatsInOneMinute(pace, 1, LEASE_NS)).isEqualTo(120);
  }

  @Test
  void givenOtherHostsOrShortLease_whenItsGroupLasts_thenAllAreSent() {
    assertThat(beatsInOneMinute(at("192.0.2.1:1"), 1, LEASE_NS)).isEqualTo(120);
    assertThat(beatsInOneMinute(at("127.0.0.1:1"), 1, LEASE_NS / 2)).isEqualTo(120);
  }
}
