package dev.muster.worker.gang;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.gang.HostRoster.Event;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class HostRosterTest implements Effects<Event> {
  private static final HostRoster.Place FIRST = new HostRoster.Place("a", 0, 2);
  private static final HostRoster.Place SECOND = new HostRoster.Place("b", 0, 2);

  private final HostRoster roster =
      new HostRoster(new ToAgent.Welcome(new RunId("r"), 1, 1, 1, null));
  private final List<Message> sent = new ArrayList<>();
  private final List<WorkerId> starting = new ArrayList<>();
  private final List<String> actions = new ArrayList<>();
  private Event tick;
  private long nowNs;

  HostRosterTest() {
    roster.on(new HostRoster.Wanted(FIRST), this);
    roster.on(new HostRoster.Wanted(SECOND), this);
  }

  private void hear(String node, ToMaster message) {
    roster.on(new HostRoster.Heard(new NodeId(node), message), this);
  }

  private void register(String name, int slots, String... domains) {
    var node = new NodeId(name);
    hear(
        name,
        new ToMaster.Register(
            node,
            1,
            name,
            slots,
            Generation.NONE,
            List.of(),
            List.of(),
            "",
            List.of(domains),
            "",
            "",
            0,
            Map.of(),
            null));
  }

  private List<WorkerId> devicesGetReady() {
    var ready = List.copyOf(starting);
    starting.clear();
    ready.forEach(it -> hear(it.node().name(), new ToMaster.WorkerReady(it, 1, "", false, "h:1")));
    return ready;
  }

  private void exits(WorkerId device) {
    var exited = new ToMaster.WorkerExited(device, Generation.NONE, Exit.code(1), 0, 0, "");
    hear(device.node().name(), exited);
  }

  private void pass(long ns, long stepNs, String... beating) {
    for (long untilNs = nowNs + ns; nowNs < untilNs; ) {
      nowNs += stepNs;
      roster.on(tick, this);
      List.of(beating).forEach(node -> hear(node, new ToMaster.Beat(List.of())));
    }
  }

  @Test
  void givenAgents_thenEachTakesAPlaceThatFitsItsSlotsAndDomains() {
    register("small", 1);
    register("x", 2, "feed", "b");
    register("y", 2, "b");
    register("z", 8);
    devicesGetReady();
    assertThat(actions).containsExactly("up b x", "up a z");
  }

  @Test
  void givenSilentAgent_thenOnlyItsHostIsDown_andASpareTakesItsPlace() {
    List.of("x", "y", "spare").forEach(node -> register(node, 2));
    devicesGetReady();
    actions.clear();
    pass(HostRoster.SILENCE_NS, HostRoster.HEARTBEAT_NS, "x", "spare");
    devicesGetReady();
    assertThat(actions).containsExactly("down b y", "Disconnect", "up b spare");
  }

  @Test
  void givenControllerThatStoodStill_thenNoHostIsDown() {
    register("x", 2);
    devicesGetReady();
    pass(1, 2 * HostRoster.SILENCE_NS);
    assertThat(actions).containsExactly("up a x");
  }

  @Test
  void givenDeviceThatEnds_thenItsHostStartsAllDevicesAgainUnderNewNumbers() {
    register("x", 2);
    var first = devicesGetReady();
    exits(first.getFirst());
    assertThat(sent)
        .anyMatch(it -> it instanceof ToAgent.Kill k && k.worker().equals(first.get(1)));
    exits(first.getLast());
    assertThat(devicesGetReady()).hasSize(2).doesNotContainAnyElementsOf(first);
    assertThat(actions).containsExactly("up a x", "down a x", "up a x");
  }

  @Test
  void givenDevicesThatNeverStart_thenTheirAgentIsSentAwayAfterThreeAttempts() {
    register("x", 2);
    for (int attempt = 0; attempt < 3; attempt++) {
      exits(starting.getLast());
    }
    assertThat(starting).hasSize(6);
    assertThat(actions).containsExactly("Unfit");
    assertThat(sent.getLast()).isInstanceOf(ToAgent.Shutdown.class);
  }

  @Override
  public long nowNs() {
    return nowNs;
  }

  @Override
  public void send(PeerId to, Message message) {
    sent.add(message);
    if (message instanceof ToAgent.Launch launch) {
      starting.add(launch.worker());
    }
  }

  @Override
  public void timer(String key, long delayNs, Event event) {
    tick = event;
  }

  @Override
  public void cancel(String key) {}

  @Override
  public void persist(Object entry, Event done) {}

  @Override
  public void perform(Action action) {
    actions.add(
        switch (action) {
          case HostRoster.Up up -> "up " + up.place().island() + " " + up.node();
          case HostRoster.Down down -> "down " + down.place().island() + " " + down.node();
          default -> action.getClass().getSimpleName();
        });
  }

  @Override
  public long random(String stream, long entity, long index) {
    return 0;
  }

  @Override
  public void note(Observation observation) {}
}
