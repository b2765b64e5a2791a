package dev.muster.benchmarks.gangs;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * A controller and three hosts in network namespaces, for gangs or for Ray's actors.
 *
 * @param say gets the figures and the results of the checks
 */
public record GangHosts(Path folder, int rounds, int programs, Consumer<String> say) {
  private static final String CONTROLLER = "a";
  private static final List<String> HOSTS = List.of("b", "c", "d");
  private static final String LOSER = "c";
  private static final Duration LIMIT = Duration.ofMinutes(8);
  private static final int DEVICES = ClientsOnHosts.DEVICES / HOSTS.size();
  private static final String RAY_TOKEN = UUID.randomUUID().toString();

  /** Returns whether all checks have held. Without programs, nothing is timed. */
  public boolean runMuster() throws IOException {
    try (var hosts = Namespaces.up(1 + HOSTS.size())) {
      var controller =
          Launch.of(JavaCommand.bench(ClientsOnHosts.class.getName()))
              .with(folder.resolve("gangs"), TestHosts.address(CONTROLLER), rounds, programs)
              .on(hosts, CONTROLLER, folder)
              .builder()
              .redirectError(folder.resolve("controller.log").toFile())
              .start();
      CompletableFuture.delayedExecutor(LIMIT.toSeconds(), TimeUnit.SECONDS)
          .execute(() -> controller.descendants().forEach(ProcessHandle::destroyForcibly));
      var agents = serve(controller, hosts);
      boolean held = Processes.awaitOrKill(controller, LIMIT) && controller.exitValue() == 0;
      for (var agent : agents) {
        held &= Processes.awaitOrKill(agent, Duration.ofMinutes(1)) && agent.exitValue() == 0;
      }
      boolean isAeron = true;
      for (var host : HOSTS) {
        var log = Logs.text(folder.resolve(host + ".log"));
        isAeron &= log.contains("over Aeron") && !log.contains("over TCP");
      }
      say.accept(isAeron ? "all hosts got values over Aeron" : "FAILED: not all hosts used Aeron");
      return held && isAeron;
    }
  }

  /** Returns the agents that have not lost their power. */
  private List<Process> serve(Process controller, TestHosts hosts) throws IOException {
    var agents = new ArrayList<Process>();
    var join = "";
    var lines = controller.inputReader();
    for (var line = lines.readLine(); line != null; line = lines.readLine()) {
      if (!line.startsWith(ClientsOnHosts.ASK)) {
        say.accept(line);
      } else if (line.endsWith("power off")) {
        hosts.powerOff(LOSER);
        agents.remove(HOSTS.indexOf(LOSER));
      } else if (line.endsWith("power on")) {
        hosts.powerOn(LOSER);
        agents.add(agent(hosts, LOSER, join, LOSER + "-again"));
      } else {
        join = line.substring(line.indexOf("--join"));
        for (var host : HOSTS) {
          agents.add(agent(hosts, host, join, host));
        }
      }
    }
    return agents;
  }

  private Process agent(TestHosts hosts, String host, String join, String name) throws IOException {
    return Launch.of(JavaCommand.encryptingService("agent"))
        .with(List.of(join.split(" ")))
        .with("--slots", DEVICES, "--run-dir", folder.resolve(name))
        .on(hosts, host, folder)
        .start(folder.resolve(host + ".log"));
  }

  /** Times the same programs on one actor of Ray for each device. */
  public void runRay(Path python) throws IOException {
    Resources.copy(GangHosts.class, "ray_actors.py", folder);
    var ray = python.resolveSibling("ray");
    var head = TestHosts.address(CONTROLLER) + ":6379";
    try (var hosts = Namespaces.up(1 + HOSTS.size())) {
      startRay(hosts, ray, CONTROLLER, "--head", "--num-cpus=0", "--include-dashboard=false");
      for (var host : HOSTS) {
        startRay(hosts, ray, host, "--address=" + head, "--num-cpus=" + DEVICES);
      }
      Launch.program(python, "ray_actors.py", head, ClientsOnHosts.DEVICES, rounds, programs)
          .env("RAY_AUTH_MODE", "token")
          .env("RAY_AUTH_TOKEN", RAY_TOKEN)
          .on(hosts, CONTROLLER, folder)
          .run(LIMIT)
          .lines()
          .filter(line -> line.startsWith("Ray"))
          .forEach(say);
    }
  }

  /** Its sockets and logs go with the host's own {@code /dev/shm}. */
  private void startRay(TestHosts hosts, Path ray, String host, String... flags)
      throws IOException {
    Launch.program(ray, "start", "--disable-usage-stats", "--object-store-memory=200000000")
        .with("--node-ip-address=" + TestHosts.address(host))
        .with(List.of(flags))
        .env("RAY_AUTH_MODE", "token")
        .env("RAY_AUTH_TOKEN", RAY_TOKEN)
        .env("RAY_TMPDIR", "/dev/shm")
        .env("RAY_task_events_report_interval_ms", 0)
        .on(hosts, host, folder)
        .run(LIMIT);
  }
}
