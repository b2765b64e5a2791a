package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.mishaps.Fact.Place;
import dev.muster.benchmarks.mishaps.Mishap.Kind;
import dev.muster.benchmarks.mishaps.Mishap.Phase;
import dev.muster.benchmarks.mishaps.Probe.Action;
import dev.muster.benchmarks.mishaps.Probe.Answer;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;

/**
 * One run of the campaign. It repeats the user's line until the line succeeds or an oracle objects,
 * and causes each mishap while a rank waits in the probe. One lock orders all facts.
 */
final class MishapRun {
  /** A step takes long enough for checkpoints to be written and deleted while the script trains. */
  private static final Duration STEP_WORK = Duration.ofMillis(80);

  /** Outside the loop, a script works this long after a signal, so that it cannot end first. */
  private static final Duration OTHER_WORK = Duration.ofSeconds(2);

  private static final Duration LEASE = Duration.ofSeconds(4);
  private static final Duration SUSPENSION = LEASE.plusSeconds(2);

  /** An outage ends after these steps, after {@link #OUTAGE_MAX}, or when the launcher ends. */
  private static final int OUTAGE_STEPS = 12;

  private static final Duration OUTAGE_MAX = Duration.ofSeconds(15);
  private static final Duration SILENCE_MAX = Duration.ofMinutes(3);
  private static final Duration POLL = Duration.ofMillis(250);

  /** A signal, a change that is refused and an outage each take one start. */
  private static final int STARTS_MAX = 6;

  private record Outage(long untilStep, Instant until) {}

  private final Plan plan;
  private final JobFiles files;
  private final Supplier<Launch> musterRun;
  private final Witness witness;
  private final Deque<Mishap> pending;
  private final Map<Kind, Outage> outages = new EnumMap<>(Kind.class);
  private Host host;
  private Kind change; // null: the job is as it began
  private boolean isEnding; // a mishap has told this start to end
  private boolean isOver;
  private long stepsBegun;
  private Instant lastCall;
  private Exception failure; // the campaign's own error, on a thread of the probe

  MishapRun(Plan plan, JobFiles files, Supplier<Launch> musterRun) {
    this.plan = plan;
    this.files = files;
    this.musterRun = musterRun;
    this.witness = new Witness(files);
    this.pending = new ArrayDeque<>(plan.mishaps());
  }

  synchronized List<Fact> facts() {
    return List.copyOf(witness.facts());
  }

  /** Carries out the plan, and leaves the facts in {@code facts.txt}. */
  void run() throws IOException, InterruptedException {
    files.write();
    files.resetHost();
    host = new Host("first-host", files.folder());
    try (var probe = new Probe(this::answer)) {
      int starts = 1;
      while (failsAndMayRepeat(start(probe)) && starts++ < STARTS_MAX) {
        betweenStarts();
      }
    } finally {
      end();
    }
  }

  private synchronized Process start(Probe probe) throws IOException {
    var line = musterRun.get().with("--name", "demo", "--checkpoints", "disk/saved");
    line.with("-Dmuster.checkpoint.memory-every=4", "-Dmuster.checkpoint.persist=200ms");
    line.with("-Dmuster.checkpoint.keep-last=" + Oracles.KEEP_LAST);
    if (plan.has(Kind.SUSPENSION)) {
      line.with("-Dmuster.master.lease=" + LEASE.toSeconds() + "s");
    }
    if (plan.setup().elastic) {
      line.with("--elastic");
    }
    witness.add(new Fact.Started());
    isEnding = false;
    lastCall = Instant.now();
    return host.start(files.complete(line, probe), witness.log());
  }

  private boolean failsAndMayRepeat(Process launcher) throws IOException, InterruptedException {
    while (!launcher.waitFor(POLL)) {
      if (!isSoundSoFar()) {
        return false;
      }
    }
    synchronized (this) {
      witness.exited(host, launcher.exitValue());
      return isSoundSoFar() && launcher.exitValue() != 0;
    }
  }

  private synchronized boolean isSoundSoFar() throws IOException {
    if (failure != null) {
      throw new IOException("the campaign could not follow the run: " + failure, failure);
    }
    if (lastCall.plus(SILENCE_MAX).isBefore(Instant.now())) {
      throw new IOException(
          "the run hangs: no rank has reported for " + SILENCE_MAX.toSeconds() + " s");
    }
    endOutages(false);
    return Oracles.breaches(witness.facts()).isEmpty();
  }

  private synchronized void betweenStarts() throws IOException, InterruptedException {
    endOutages(true);
    if (change != null) {
      files.write();
      witness.add(new Fact.Mended(change));
      change = null;
    }
    while (!pending.isEmpty() && pending.peek().phase() == Phase.BETWEEN_STARTS) {
      var mishap = pending.remove();
      // Without a saved state, a changed job is a new job, and may begin.
      if (!Kind.CHANGES.contains(mishap.kind()) || hasCheckpoint()) {
        strike(mishap);
      }
    }
  }

  private boolean hasCheckpoint() {
    var place = plan.setup().level == Setup.Level.OWN_CHECKPOINT ? Place.SCRIPT : Place.STORAGE;
    return witness.facts().stream()
        .anyMatch(fact ->
            fact instanceof Fact.Listed(var where, var steps, _)
                && where == place
                && !steps.isEmpty());
  }

  private synchronized Answer answer(Probe.Call call) {
    lastCall = Instant.now();
    try {
      if (isOver) {
        return Answer.AT_ONCE;
      }
      if (call.place().equals(Probe.RESULT)) {
        witness.add(new Fact.Exported(call.rank(), call.digest()));
        return Answer.AT_ONCE;
      }
      return reached(Phase.valueOf(call.place()), call.rank(), call.step());
    } catch (IOException | InterruptedException | RuntimeException e) {
      failure = e;
      return Answer.AT_ONCE;
    }
  }

  private Answer reached(Phase phase, int rank, long step)
      throws IOException, InterruptedException {
    if (phase == Phase.STEP && rank == 0) {
      witness.look(host);
      witness.add(new Fact.Trains(step));
      stepsBegun++;
      endOutages(false);
    }
    var action = Action.CONTINUE;
    // All pending mishaps happen after the loop, but a rank dies only once.
    while (action == Action.CONTINUE && isDue(phase, rank, step)) {
      witness.look(host);
      action = strike(new Mishap(pending.remove().kind(), phase, step, rank));
    }
    var other = isEnding && phase != Phase.SAVE ? OTHER_WORK : Duration.ZERO;
    return new Answer(action, phase == Phase.STEP ? STEP_WORK : other);
  }

  private boolean isDue(Phase phase, int rank, long step) {
    return !isEnding
        && change == null
        && !pending.isEmpty()
        && pending.peek().isDue(phase, rank, step);
  }

  private Action strike(Mishap mishap) throws IOException, InterruptedException {
    var kind = mishap.kind();
    witness.add(new Fact.Struck(mishap));
    noteSurvivors(mishap);
    isEnding = Kind.ENDING.contains(kind);
    switch (kind) {
      case EXCEPTION -> {
        return Action.RAISE;
      }
      case KILL_RANK -> {
        return Action.DIE;
      }
      case KILL_ALL -> host.killAll();
      case SIGTERM -> host.terminateLauncher();
      case SIGTERM_ALL -> host.signalAll("TERM");
      case SIGINT -> host.interruptLauncherGroup();
      case SUSPENSION -> {
        host.signalAll("STOP");
        Thread.sleep(SUSPENSION);
        host.signalAll("CONT");
      }
      case DISK_FULL, DISK_ABSENT, SHM_FULL, SHM_ABSENT -> beginOutage(kind);
      case SHM_EMPTIED -> {
        witness.loseSnapshots(host);
        host.emptyShm();
      }
      case HARMLESS_EDIT -> files.edit(kind);
      case MISFITTING_EDIT, FAILING_LOADS, CHANGED_CONFIG, CHANGED_DATA -> {
        files.edit(kind);
        change = kind;
      }
      case NEW_HOST -> {
        host.close();
        files.resetHost();
        host = new Host("second-host", files.folder());
        witness.loseSnapshots(host);
      }
      default -> throw new IllegalArgumentException("unknown mishap: " + kind);
    }
    return Action.CONTINUE;
  }

  /**
   * A suspension takes no state from the ranks. Neither does the death of a replica, although the
   * other rank may still be in the step before.
   */
  private void noteSurvivors(Mishap mishap) {
    witness.add(new Fact.Lost(Place.PROCESSES));
    boolean hasReplica =
        mishap.kind() == Kind.KILL_RANK && plan.setup().level == Setup.Level.IN_PLACE;
    boolean survives = hasReplica || mishap.kind() == Kind.SUSPENSION;
    if (survives && mishap.phase() == Phase.STEP && outages.isEmpty()) {
      witness.add(new Fact.Saved(Place.PROCESSES, mishap.step() - 1));
    }
  }

  private void beginOutage(Kind kind) throws IOException {
    if (kind == Kind.SHM_ABSENT) {
      witness.loseSnapshots(host);
    }
    if (isAbsence(kind)) {
      host.hide(mount(kind));
    } else {
      host.fill(mount(kind));
    }
    outages.put(kind, new Outage(stepsBegun + OUTAGE_STEPS, Instant.now().plus(OUTAGE_MAX)));
  }

  private void endOutages(boolean all) throws IOException {
    for (var kind : Set.copyOf(outages.keySet())) {
      var outage = outages.get(kind);
      if (all || stepsBegun >= outage.untilStep() || Instant.now().isAfter(outage.until())) {
        endOutage(kind);
      }
    }
  }

  private void endOutage(Kind kind) throws IOException {
    if (isAbsence(kind)) {
      host.reveal(mount(kind));
    } else {
      host.free(mount(kind));
    }
    if (kind == Kind.SHM_ABSENT) {
      witness.loseSnapshots(host); // Training may have had to resume without snapshots.
    }
    outages.remove(kind);
    witness.add(new Fact.Mended(kind));
  }

  private static boolean isAbsence(Kind kind) {
    return kind == Kind.DISK_ABSENT || kind == Kind.SHM_ABSENT;
  }

  private static String mount(Kind kind) {
    return Kind.OF_DISK.contains(kind) ? Host.DISK : Host.SHM;
  }

  private synchronized void end() throws IOException {
    isOver = true;
    var lines = witness.facts().stream().map(Fact::toString).toList();
    Files.write(files.folder().resolve("facts.txt"), lines);
    host.close();
  }
}
