package dev.muster.master.scheduler;

import dev.muster.master.supply.SchedulerListing;
import dev.muster.master.supply.SchedulerListing.Delay;
import dev.muster.master.supply.SchedulerListing.Request;
import dev.muster.master.supply.SchedulerListing.State;
import dev.muster.master.supply.SchedulerOrder;
import dev.muster.os.UserEnvironment;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A running Slurm job cannot gain nodes, so each request is a job of one node with the script of
 * the user's job, the <em>first job</em>. All requests have one name, by which any leader finds
 * them, and they end with the first job ({@code requests.sh} of {@code muster slurm}).
 */
final class SlurmScheduler implements NodeScheduler {
  private static final Logger LOG = LoggerFactory.getLogger(SlurmScheduler.class);
  private static final String FIRST_JOB = "MUSTER_SLURM_FIRST_JOB";
  private static final String SCRIPT = "MUSTER_SLURM_SCRIPT";
  private static final String SIZE = "MUSTER_SLURM_NODES";
  private static final String LAUNCH = "MUSTER_SLURM_LAUNCH";
  private static final String NAME = "MUSTER_SLURM_REQUESTS";
  private static final String ARRAY = "MUSTER_SLURM_ARRAY";
  private static final String JOB = "job ";

  /**
   * Directives that would tie a request to the first job's nodes, size or start time. The request's
   * {@code --gres} includes the GPUs, and Slurm refuses that option together with {@code
   * --gpus-per-node}.
   */
  private static final Pattern OF_FIRST_JOB =
      Pattern.compile(
          "(?m)^#SBATCH\\s+(--(nodelist|nodefile|array|dependency|begin|deadline|hold|exclude|wait"
              + "|segment|gpus-per-node)(?![\\w-])|-[wFadbHxW]).*\\R");

  /** The limits on what a user's or an account's jobs hold together (job_state_reason.c). */
  private static final Pattern QUOTA =
      Pattern.compile(
          "(?i)(Assoc|QOS)Grp(Cpu|Node|Mem|Memory|GRES|Billing)(Limit|RunMinutes(Limit)?)?"
              + "|(QOS)?Max(Cpu|Node|Memory|GRES|Billing)(RunMins)?Per(User|Account)(Limit)?"
              + "|(Association|QOS)ResourceLimit");

  private final Map<String, String> environment;
  private final Map<String, String> users;
  private final SlurmClients clients;
  private final String firstJob;
  private final String name;

  /** A job as {@code squeue} shows it; the features come last, because they may contain a bar. */
  private record Job(
      String id,
      String state,
      String reason,
      String nodes,
      String excluded,
      String batchHost,
      String timeLeft,
      String partition,
      String account,
      String qos,
      String reservation,
      String gres,
      String features) {
    static final String FORMAT = "--format=%A|%T|%r|%N|%x|%B|%L|%P|%a|%q|%v|%b|%f";

    static Job of(String line) throws IOException {
      var f = line.split("\\|", 13);
      if (f.length < 13) {
        throw new IOException("squeue has printed an unknown line: " + line);
      }
      for (int at = 0; at < f.length; at++) {
        f[at] = f[at].matches("\\(null\\)|N/A|n/a") ? "" : f[at];
      }
      return new Job(
          f[0], f[1], f[2], f[3], f[4], f[5], f[6], f[7], f[8], f[9], f[10], f[11], f[12]);
    }

    Delay delay() {
      return state.equals("PENDING") && !reason.equals("None")
          ? new Delay(reason, QUOTA.matcher(reason).matches())
          : Delay.NONE;
    }

    /** Returns the time that is left as a limit for another job; empty if there is no limit. */
    String limit() {
      return timeLeft.matches("[0-9:-]+") ? timeLeft : "";
    }
  }

  SlurmScheduler(
      Map<String, String> ofMaster, Function<Map<String, String>, SlurmClients> clientsOfUser)
      throws IOException {
    if (!isOffered(ofMaster)) {
      throw new IOException(
          "it was not started by a script of muster slurm or muster kubernetes with"
              + " --replace-nodes");
    }
    environment = ofMaster;
    users = new HashMap<>(ofMaster);
    UserEnvironment.restore(users);
    clients = clientsOfUser.apply(users);
    firstJob = ofMaster.get(FIRST_JOB);
    name = ofMaster.get(NAME);
  }

  static boolean isOffered(Map<String, String> environment) {
    return environment.keySet().containsAll(Set.of(FIRST_JOB, SCRIPT, SIZE, LAUNCH, NAME));
  }

  @Override
  public SchedulerListing list() throws IOException {
    var first = first();
    var requests = new ArrayList<Request>();
    var excluded = new TreeSet<>(hosts(first.excluded));
    var jobs = requests();
    for (var job : jobs) {
      var state =
          !job.state.equals("PENDING")
              ? State.RUNNING
              : job.reason.equals("JobHeldUser") ? State.HELD : State.QUEUED;
      requests.add(new Request(JOB + job.id, state, job.nodes, true, job.delay()));
    }
    for (var list : jobs.stream().map(Job::excluded).distinct().toList()) {
      excluded.addAll(hosts(list));
    }
    int size = first.state.equals("RUNNING") ? Integer.parseInt(environment.get(SIZE)) : 0;
    var returnable = Set.copyOf(hosts(first.nodes));
    return new SchedulerListing(size, returnable, first.batchHost, requests, excluded);
  }

  private Job first() throws IOException {
    var line =
        clients.run("squeue", "--noheader", "--states=all", "--jobs=" + firstJob, Job.FORMAT);
    return Job.of(line.lines().findFirst().orElse(""));
  }

  private List<Job> requests() throws IOException {
    var jobs = new ArrayList<Job>();
    var states = "--states=PENDING,CONFIGURING,RUNNING";
    var lines = clients.run("squeue", "--noheader", "--me", states, "--name=" + name, Job.FORMAT);
    for (var line : lines.lines().toList()) {
      jobs.add(Job.of(line));
    }
    jobs.sort(Comparator.comparing(job -> Long.parseLong(job.id)));
    return jobs;
  }

  private List<String> hosts(String list) throws IOException {
    return list.contains("[")
        ? clients.run("scontrol", "show", "hostnames", list).lines().toList()
        : list.isEmpty() ? List.of() : List.of(list.split(","));
  }

  @Override
  public String obey(SchedulerOrder order) throws IOException {
    switch (order) {
      case SchedulerOrder.Submit submit -> {
        return JOB + submit(submit);
      }
      case SchedulerOrder.Release release -> release(number(release.id()), release.excluded());
      case SchedulerOrder.Cancel cancel -> clients.run("scancel", number(cancel.id()));
      case SchedulerOrder.KeepOff keepOff -> keepOff(keepOff.host());
      case SchedulerOrder.GiveBack giveBack -> giveBack(giveBack.node());
    }
    return "";
  }

  private static String number(String id) {
    return id.substring(JOB.length());
  }

  /** With the time limit of its submission, a spare might not fit before a maintenance. */
  private void release(String job, List<String> excluded) throws IOException {
    exclude(job, excluded);
    var limit = first().limit();
    try {
      if (!limit.isEmpty()) {
        clients.run("scontrol", "update", "JobId=" + job, "TimeLimit=" + limit);
      }
    } catch (IOException refused) { // only an operator may raise a limit, as for the first job
      LOG.info("job {} keeps its time limit", job, refused);
    }
    clients.run("scontrol", "release", job);
  }

  /** Options that were given on the command line of sbatch are not in the script. */
  private String submit(SchedulerOrder.Submit order) throws IOException {
    var obstacle = SlurmFabric.obstacle(clients, users);
    if (obstacle.isPresent()) {
      throw new IOException(obstacle.get());
    }
    var first = first();
    var command = new ArrayList<>(List.of("sbatch", "--parsable", "--nodes=1", "--no-requeue"));
    add(command, "job-name", name);
    add(command, "chdir", Path.of("").toAbsolutePath().toString());
    add(command, "partition", first.partition);
    add(command, "account", first.account);
    add(command, "qos", first.qos);
    add(command, "reservation", first.reservation);
    add(command, "constraint", first.features);
    add(command, "gres", first.gres.replaceAll("(^|,)gres[:/]", "$1"));
    add(command, "time", first.limit());
    add(command, "exclude", known(order.excluded()));
    if (order.isHeld()) {
      command.add("--hold");
    }
    var passed = new HashMap<String, String>();
    Set.of(FIRST_JOB, SCRIPT, SIZE, LAUNCH, NAME, ARRAY)
        .forEach(it -> passed.put(it, environment.getOrDefault(it, "")));
    command.add("--export=ALL");
    var script = Files.readString(Path.of(environment.get(SCRIPT)), StandardCharsets.ISO_8859_1);
    var answer = clients.run(command, passed, OF_FIRST_JOB.matcher(script).replaceAll(""));
    return answer.strip().split(";")[0];
  }

  private static void add(List<String> command, String option, String value) {
    if (!value.isEmpty()) {
      command.add("--" + option + "=" + value);
    }
  }

  /** Slurm refuses a list with a name that it does not know, such as a name from --node-rank. */
  private String known(Collection<String> hosts) throws IOException {
    if (hosts.isEmpty()) {
      return "";
    }
    var all = clients.run("sinfo", "--all", "--noheader", "--Node", "--format=%N").lines().toList();
    return hosts.stream().filter(Set.copyOf(all)::contains).collect(Collectors.joining(","));
  }

  private void exclude(String job, Collection<String> hosts) throws IOException {
    var list = known(hosts);
    if (!list.isEmpty()) {
      clients.run("scontrol", "update", "JobId=" + job, "ExcNodeList=" + list);
    }
  }

  private void keepOff(String host) throws IOException {
    for (var job : requests()) {
      if (job.state.equals("PENDING")) {
        var hosts = new TreeSet<>(hosts(job.excluded));
        hosts.add(host);
        exclude(job.id, hosts);
      }
    }
  }

  private void giveBack(String node) throws IOException {
    var first = first();
    if (node.equals(first.batchHost)) {
      throw new IOException("it runs the batch script, so it stays allocated until the job ends");
    }
    var staying = new ArrayList<>(hosts(first.nodes));
    if (staying.remove(node)) {
      clients.run(
          "scontrol", "update", "JobId=" + firstJob, "NodeList=" + String.join(",", staying));
    }
  }

  /** Cancels the pending requests. Running requests end with the run by themselves. */
  @Override
  public void end(boolean resumes) throws IOException {
    for (var job : requests()) {
      if (job.state.equals("PENDING")) {
        clients.run("scancel", job.id);
      }
    }
  }
}
