package dev.muster.cli;

import dev.muster.cli.rendezvous.Applicant;
import dev.muster.cli.scheduler.Allocation;
import dev.muster.cli.ssh.SshFlags;
import dev.muster.cli.torchrun.TorchrunFlags;
import dev.muster.protocol.job.Settings;
import dev.muster.worker.link.OwnAddress;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * The name, address and peers of a node of a named run, from its flags and its scheduler.
 *
 * @param listen null if the line names no address
 * @param alone whether the line rules out other nodes, unless it asks for several
 */
record NodeSetting(
    Optional<Allocation> allocation,
    Map<String, String> environment,
    TorchrunFlags torchrun,
    Settings job,
    HostPort listen,
    boolean alone) {

  /** Set by a launcher to a text that is the same on all nodes, and new for each submission. */
  private static final String LAUNCH = "MUSTER_LAUNCH";

  /** Equal in a job and in the jobs that its run requests, so that a late job resumes nothing. */
  private static final String SLURM_LAUNCH = "MUSTER_SLURM_LAUNCH";

  private static final long TOGETHER_NS = TimeUnit.SECONDS.toNanos(60);

  /** Nodes are ranked by their names. */
  String nodeName() {
    return torchrun
        .nodeRank()
        .map(rank -> "n" + rank)
        .or(() -> allocation.map(Allocation::nodeName))
        .orElseGet(OwnAddress::name);
  }

  /** Returns the scheduler's name for this start of the job, or an empty text. */
  String launch() {
    if (underSlurm() && environment.containsKey(SLURM_LAUNCH)) {
      return environment.get(SLURM_LAUNCH);
    }
    return underSlurm()
        ? String.join(
            ".",
            environment.get("SLURM_JOB_ID"),
            environment.get("SLURM_STEP_ID"),
            environment.getOrDefault("SLURM_RESTART_COUNT", "0"))
        : environment.getOrDefault(LAUNCH, "");
  }

  /** Returns whether a scheduler would start this node again after exit code 75. */
  boolean retries() {
    return allocation.isPresent() || !launch().isEmpty();
  }

  private boolean underSlurm() {
    return allocation.filter(found -> found.scheduler() == Allocation.Scheduler.SLURM).isPresent();
  }

  /**
   * Returns what to expect of other nodes. Under Slurm or ssh all nodes start at once, so no node
   * begins the run before it has seen another. Elsewhere nodes may start far apart, and only node 0
   * may begin alone.
   */
  Applicant.Expected expected() {
    var overSsh =
        Optional.ofNullable(environment.get(SshFlags.HOST_COUNT))
            .filter(n -> n.matches("\\d{1,6}"));
    int promised =
        allocation.map(Allocation::nodes).or(() -> overSsh.map(Integer::valueOf)).orElse(1);
    boolean together = underSlurm() || overSsh.isPresent();
    var spec = job.job();
    int needed =
        job.ranksPerAgent() == 0 ? 1 : Math.ceilDiv(spec.minWorkers(), job.ranksPerAgent());
    int rank = torchrun.nodeRank().or(() -> allocation.map(Allocation::nodeRank)).orElse(0);
    boolean several = promised > 1 || job.agents() > 1;
    long patienceNs = several && rank > 0 ? spec.waitForWorkersNs() : 0;
    long companyNs = together && promised > 1 ? TOGETHER_NS : patienceNs;
    return new Applicant.Expected(Math.max(promised, needed), several, together, companyNs);
  }

  /**
   * Returns whether other nodes may join, so that this one has to listen on the network. A launcher
   * may add nodes at any time, as Kubernetes does when a Job's parallelism is raised.
   */
  boolean admitsOthers() {
    return listen != null || expected().several() || !alone || environment.containsKey(LAUNCH);
  }

  /** Returns the port for this node's master; 0 for a free one. */
  int port() {
    return listen == null ? 0 : listen.port();
  }

  /**
   * Returns the address at which other nodes reach this one. The host's name is looked up only if
   * there are several network interfaces, and counts only if it leads to one of them.
   */
  InetAddress address(boolean joinable) {
    try {
      var any = new InetSocketAddress(0).getAddress();
      if (listen != null) {
        return OwnAddress.ofAll(listen.listening().getAddress(), port());
      }
      int interfaces = joinable ? OwnAddress.all().size() : 0;
      if (interfaces == 0) {
        return InetAddress.getLoopbackAddress();
      }
      var named = interfaces == 1 ? any : OwnAddress.listening(OwnAddress.name(), 0).getAddress();
      return OwnAddress.ofAll(OwnAddress.card(named).isPresent() ? named : any, 0);
    } catch (IllegalArgumentException unclear) {
      if (listen == null && !expected().several()) {
        return InetAddress.getLoopbackAddress();
      }
      throw UserError.usage(
          "cannot choose this node's address: " + unclear.getMessage() + " with --listen");
    }
  }
}
