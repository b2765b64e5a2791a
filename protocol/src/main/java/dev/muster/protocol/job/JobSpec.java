package dev.muster.protocol.job;

import java.util.Arrays;
import java.util.List;
import java.util.Map;

/**
 * What the user asks for; immutable, validated by {@link JobSpecReader} before it is built.
 *
 * @param name shown in status and reports
 * @param seed every random draw of the job derives from it
 * @param steps steps to commit, at least 1, or {@link #OPEN_END}; ignored for plain commands
 * @param workers world size aimed at
 * @param minWorkers fewest that may proceed, 1 to workers
 * @param spares warm spares kept ready beside the group
 * @param replace whether a lost worker is replaced; otherwise the group shrinks down to {@code
 *     minWorkers}
 * @param maxRestarts user errors (a trainer that throws or exits non-zero) tolerated before the job
 *     fails, or {@link #AUTO_RESTARTS}
 * @param maxInfrastructureFailures losses that are not the user's fault tolerated before the job is
 *     handed back (exit code 75)
 * @param waitForWorkersNs how long a group below {@code minWorkers} waits before the job is handed
 *     back
 * @param lastCallNs how long a group at or above the minimum waits for more; too short: needless
 *     re-forming, too long: idle GPUs
 * @param startTimeoutNs how long a launched process may take to be ready; too short: slow machines
 *     never start, too long: a stuck start is noticed late
 * @param graceNs between SIGTERM and SIGKILL
 * @param stopWithinNs from a request to stop until the run has ended: saving the last step and the
 *     grace of the workers together
 * @param hang when a worker counts as hung
 * @param faults what {@code --fail} injects
 * @param checkpoint when the state is saved and where
 * @param data who uses which samples of a step
 * @param worker what a worker process is
 * @param checks how ranks look for silent failures
 */
public record JobSpec(
    String name,
    long seed,
    long steps,
    int workers,
    int minWorkers,
    int spares,
    boolean replace,
    int maxRestarts,
    int maxInfrastructureFailures,
    long waitForWorkersNs,
    long lastCallNs,
    long startTimeoutNs,
    long graceNs,
    long stopWithinNs,
    Hang hang,
    List<Fault> faults,
    Checkpoint checkpoint,
    Data data,
    WorkerSpec worker,
    TrainingChecks checks) {
  /** Slurm and Kubernetes kill 30 s after they have asked. */
  public static final long STOP_WITHIN_NS = 25_000_000_000L;

  /**
   * Between SIGTERM and SIGKILL for ranks of a script whose user has not said otherwise: as long as
   * torchrun waits while they save.
   */
  public static final long SCRIPT_GRACE_NS = 30_000_000_000L;

  /** In the place of a number of steps: the trainer alone knows which is the last. */
  public static final long OPEN_END = Long.MAX_VALUE;

  /**
   * In the place of {@code maxRestarts}: a script is restarted after its own error only if it has
   * something to resume from.
   */
  public static final int AUTO_RESTARTS = Checkpoint.AUTO;

  private static final int AUTO_RESTARTS_MAX = 3;

  public JobSpec {
    faults = List.copyOf(faults);
    checks = checks == null ? TrainingChecks.DEFAULT : checks;
  }

  /** Returns how many user errors are tolerated at most. */
  public int restartLimit() {
    return maxRestarts == AUTO_RESTARTS ? AUTO_RESTARTS_MAX : maxRestarts;
  }

  /** Whether the trainer alone knows which step is the last. */
  public boolean openEnded() {
    return steps == OPEN_END;
  }

  /** Returns the step that ends the job; {@link #OPEN_END} for an unmanaged command. */
  public long lastStep() {
    return worker.managed() ? steps : OPEN_END;
  }

  /** With another number of ranks. */
  public JobSpec resized(int workers, int minWorkers, int spares) {
    return but(workers, minWorkers, spares, checkpoint, data, worker, checks);
  }

  /** With other checkpoints. */
  public JobSpec with(Checkpoint other) {
    return but(workers, minWorkers, spares, other, data, worker, checks);
  }

  /** With samples used in another way. */
  public JobSpec with(Data other) {
    return but(workers, minWorkers, spares, checkpoint, other, worker, checks);
  }

  /** Returns the job with another program for its ranks. */
  public JobSpec with(WorkerSpec other) {
    return but(workers, minWorkers, spares, checkpoint, data, other, checks);
  }

  /** Returns the job with other checks. */
  public JobSpec with(TrainingChecks other) {
    return but(workers, minWorkers, spares, checkpoint, data, worker, other);
  }

  private JobSpec but(
      int workers,
      int minWorkers,
      int spares,
      Checkpoint checkpoint,
      Data data,
      WorkerSpec worker,
      TrainingChecks checks) {
    return new JobSpec(
        name,
        seed,
        steps,
        workers,
        minWorkers,
        spares,
        replace,
        maxRestarts,
        maxInfrastructureFailures,
        waitForWorkersNs,
        lastCallNs,
        startTimeoutNs,
        graceNs,
        stopWithinNs,
        hang,
        faults,
        checkpoint,
        data,
        worker,
        checks);
  }

  /**
   * Who uses which samples of a step.
   *
   * @param rangeSize most samples that a rank takes at once; 0: all ranks have equal shares
   */
  public record Data(int rangeSize) {
    public static final Data STEP = new Data(0);

    /** Ranks take ranges of a step as they have room. */
    public boolean leased() {
      return rangeSize > 0;
    }
  }

  /**
   * When the state is saved, and where; of managed workers.
   *
   * @param memoryEvery steps between two snapshots in the host's memory; 0: none, and nothing is
   *     persisted either; {@link #AUTO}
   * @param persistNs between two checkpoints on storage; 0: none, also not at the end; {@link
   *     #AUTO}
   * @param copies of each snapshot in the memory of different nodes, the own one included; 1: no
   *     others
   * @param copyNs between two rounds of copies to peers; 0: none; {@link #AUTO}
   * @param keepLast how many of the newest stay on storage, at least 1; {@link #AUTO}: three, and
   *     one after a success in the default location
   * @param keepEvery checkpoints whose step is a multiple of it stay as well; 0: none
   * @param folder of the storage; empty: in the run folder
   * @param transport what carries snapshots between hosts
   */
  public record Checkpoint(
      int memoryEvery,
      int copies,
      long copyNs,
      long persistNs,
      int keepLast,
      long keepEvery,
      String folder,
      BulkCarrier transport) {
    /**
     * The user has not set the value. The master chooses such an interval from its measurements.
     */
    public static final int AUTO = -1;

    public static final Checkpoint OFF = new Checkpoint(0, 1, 0, 0, 1, 0, "", BulkCarrier.AUTO);

    private static final int RETAINED_BY_DEFAULT = 3;

    /** Journals of earlier versions have no transport. */
    public Checkpoint {
      transport = transport == null ? BulkCarrier.AUTO : transport;
    }

    /** Whether there are snapshots at all. */
    public boolean saves() {
      return memoryEvery != 0;
    }

    /** Whether snapshots go on to storage. */
    public boolean persists() {
      return saves() && persistNs != 0;
    }

    /** Returns how many of the newest checkpoints stay on storage until the run has succeeded. */
    public int retained() {
      return keepLast == AUTO ? RETAINED_BY_DEFAULT : keepLast;
    }

    /** Whether snapshots are copied to peers. */
    public boolean copied() {
      return saves() && copies > 1 && copyNs != 0;
    }
  }

  /**
   * Hang rule: no progress for max(factor × p99 step time, floor).
   *
   * @param factor too small: false verdicts on uneven steps, too large: hours lost
   * @param floorNs no verdict before this
   */
  public record Hang(double factor, long floorNs) {}

  /** Kill {@code rank} with SIGKILL when it starts {@code step}; fires once. */
  public record Fault(int rank, long step) {}

  /**
   * What one rank runs.
   *
   * @param managed speaks the worker protocol: joins groups, keeps its process across recoveries;
   *     otherwise a plain command, restarted whole
   * @param command program and arguments
   * @param environment added to the agent's own
   * @param settings handed to a managed worker at its welcome (model, data file, learning rate, …)
   * @param sharedBytesPerRank upper bound of what a rank may allocate in the shared region
   * @param gpus whether its groups also move tensors that lie on GPUs
   * @param store who serves the store through which ranks of a plain command meet
   * @param groups who makes the groups of managed workers
   */
  public record WorkerSpec(
      boolean managed,
      List<String> command,
      Map<String, String> environment,
      Map<String, String> settings,
      long sharedBytesPerRank,
      Gpus gpus,
      Store store,
      Groups groups) {
    public WorkerSpec {
      command = List.copyOf(command);
      environment = Map.copyOf(environment);
      settings = Map.copyOf(settings);
    }

    /** Managed workers that bring their own collectives, and say by themselves what they hold. */
    public boolean ownGroups() {
      return managed && groups == Groups.TRAINER;
    }

    /**
     * Returns whether the agent stands in for each worker: the process needs its rank in its
     * environment, so it starts with its group and ends with it.
     */
    public boolean hasStandIns() {
      return !managed;
    }

    /** Whether it is a script or a command of the user, and no Java trainer. */
    public boolean script() {
      return !managed || ownGroups();
    }
  }

  /** Who moves tensors between GPUs. */
  public enum Gpus {
    /** Nobody: groups are of the CPU alone. */
    OFF("off"),
    /** NCCL in every group all of whose members have it and a GPU; the others are of the CPU. */
    AUTO("auto"),
    /** NCCL; a worker without it or without a GPU fails. */
    NCCL("nccl");

    private final String word;

    Gpus(String word) {
      this.word = word;
    }

    /** As settings and the worker protocol have it. */
    public String word() {
      return word;
    }

    /** The inverse of {@link #word}. */
    public static Gpus of(String word) {
      return Arrays.stream(values()).filter(g -> g.word.equals(word)).findFirst().orElseThrow();
    }
  }

  /** Who makes the groups in which managed workers reduce, and agrees on each step there. */
  public enum Groups {
    /** Muster: in shared memory, over TCP, by NCCL. */
    AGENT,
    /** The trainer, such as PyTorch: each worker says which step it holds when its group ends. */
    TRAINER
  }

  /** Who serves c10d's store for the ranks of a plain command. */
  public enum Store {
    /** The agent on the node of rank 0, a new one for each generation. */
    AGENT,
    /** Rank 0 itself. */
    TRAINER
  }
}
