package dev.muster.simulator.gang;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.ForwardingEffects;
import dev.muster.simulator.hocon.DrillException;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangMessage.ToHost;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Gangs of many clients on the production cores, in virtual time. */
@Tag("slow")
class GangRunTest {
  private static final int SEEDS = 40;

  static List<String> names() {
    return GangDrills.names();
  }

  @ParameterizedTest
  @MethodSource("names")
  void givenADrillThatComesWithMuster_whenPlayed_thenItIsMet(String name) {
    var drill = GangDrills.find(name).orElseThrow();
    assertThat(drill.name()).isEqualTo(name);
    assertThat(GangRun.play(drill, 1).unmet(drill.expect())).isEmpty();
  }

  @Test
  void givenAThousandGangsOfAnyClients_whenTheyMeet_thenAllAreComputed() {
    for (long seed = 1; seed <= SEEDS; seed++) {
      var drill = RandomGangs.drill(seed, 1_000, false);
      var outcome = GangRun.play(drill, seed);
      assertThat(outcome.broken()).as("seed %d: %s", seed, drill).isEmpty();
      assertThat(outcome.dispatchNs().length).isGreaterThanOrEqualTo(990);
      for (var client : drill.clients()) {
        var its = outcome.clients().get(client.name());
        assertThat(its.programs()).as("seed %d", seed).isEqualTo(client.programs());
      }
    }
  }

  @Test
  void givenAHostThatDies_whenGangsComputeThere_thenTheirClientsAreToldOnceAndAllOthersGoOn() {
    int lost = 0;
    for (long seed = 1; seed <= SEEDS; seed++) {
      var drill = RandomGangs.drill(seed, 500, true);
      var outcome = GangRun.play(drill, seed);
      assertThat(outcome.broken()).as("seed %d: %s", seed, drill).isEmpty();
      for (var client : drill.clients()) {
        var its = outcome.clients().get(client.name());
        assertThat(its.programs() + its.lost()).isEqualTo(client.programs());
        lost += its.lost() > 0 ? 1 : 0;
      }
    }
    assertThat(lost).as("clients that lost something").isGreaterThan(SEEDS / 4);
  }

  @Test
  void givenOneSeed_whenPlayedTwice_thenTheOrderIsTheSame() {
    var drill = RandomGangs.drill(7, 300, true);
    assertThat(GangRun.play(drill, 7).order()).isEqualTo(GangRun.play(drill, 7).order());
    assertThat(GangRun.play(drill, 8).order()).isNotEqualTo(GangRun.play(drill, 7).order());
  }

  /** What the one order is for: without it the same gangs stand still. */
  @Test
  void givenAHostThatTakesTwoGangsTheOtherWayRound_whenTheyExchange_thenTheyWaitForEver() {
    assertThat(swapped(2)).singleElement().asString().contains("gangs wait for each other");
  }

  @Test
  void givenAHostThatTakesTwoGangsTheOtherWayRound_whenNobodyWaits_thenThatIsFound() {
    assertThat(swapped(1)).anyMatch(text -> text.contains("a device computed gang 1 after gang 2"));
  }

  /**
   * What is found when the last host keeps another order.
   *
   * @param devices the number of devices in each gang, which is also the number of hosts
   */
  private static List<String> swapped(int devices) {
    var drill =
        GangDrills.parse(
            """
            islands { a { hosts = %1$d, devices = 1 } }
            clients { one {
              programs = 50
              stages = [{ name = step, island = a, devices = %1$d, compute = 1ms }]
            } }
            """
                .formatted(devices),
            "test");
    var hosts = new int[1];
    return GangRun.play(drill, 1, core -> ++hosts[0] < devices ? core : new Swapping(core))
        .broken();
  }

  /** Hands its devices every second gang before the first. */
  private static final class Swapping extends ForwardingEffects<ToHost> implements Core<ToHost> {
    private final Core<ToHost> core;
    private final Map<Integer, GangAction.Start> held = new HashMap<>();

    private Swapping(Core<ToHost> core) {
      this.core = core;
    }

    @Override
    public void on(ToHost event, Effects<ToHost> fx) {
      core.on(event, over(fx));
    }

    @Override
    public void perform(Action action) {
      if (!(action instanceof GangAction.Start start)) {
        super.perform(action);
      } else if (held.containsKey(start.device())) {
        super.perform(start);
        super.perform(held.remove(start.device()));
      } else {
        held.put(start.device(), start);
      }
    }
  }

  @Test
  void givenAFileWithErrors_whenRead_thenAllAreToldWithWhatIsExpected() {
    assertThatThrownBy(() ->
            GangDrills.parse(
                """
                islands { a { hosts = 0, devices = 8 }, b { hosts = 1, devices = 2 } }
                clients { one { share = 1, stages = [
                  { name = step, island = b, devices = 3, compute = 1ms }
                  { name = next, island = d, devices = 1, compute = 7 }
                ] } }
                cost { send = 1us }
                """,
                "test"))
        .isInstanceOf(DrillException.class)
        .hasMessageContaining("hosts = 0: expected a whole number from 1")
        .hasMessageContaining("devices = 3: expected at most 2")
        .hasMessageContaining("compute = 7: expected a duration")
        .hasMessageContaining("cost");
  }
}
