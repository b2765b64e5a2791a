package dev.muster.benchmarks.overhead;

import dev.muster.benchmarks.harness.Runs;
import java.io.IOException;
import java.util.Locale;
import java.util.Optional;

/** A system that runs a workload, with the settings under which it recovers fastest. */
public enum Contender {
  /** Torchrun without checkpoints, which all others are compared with. */
  BASELINE("plain torchrun"),
  TORCHRUN("torchrun"),
  MUSTER("Muster"),
  DLROVER("DLRover"),
  TORCHFT("torchft"),
  /** Continues without the lost replica, which is faster and changes the result. */
  TORCHFT_ASYNC("torchft async"),
  NVRX("NVRx");

  /** Steps between the checkpoints of a script that has to write its own. */
  static final int SAVE_EVERY = 10;

  final String label;

  Contender(String label) {
    this.label = label;
  }

  /** Returns the contender whose packages and training loop this one uses. */
  Contender system() {
    return this == TORCHFT_ASYNC ? TORCHFT : this;
  }

  /** Returns how many ranks take the next step after a kill. */
  int ranksAfterKill() {
    return this == TORCHFT_ASYNC ? Job.RANKS - 1 : Job.RANKS;
  }

  boolean needsPackages() {
    return this == DLROVER || system() == TORCHFT || this == NVRX;
  }

  /** Returns why this contender cannot run the workload. */
  Optional<String> obstacle(Workload workload) {
    return system() == TORCHFT && !workload.isLoop()
        ? Optional.of("it needs its own DDP and optimizer wrappers, which Trainer does not use")
        : Optional.empty();
  }

  boolean needsCheckpoints(Workload workload) {
    return this == TORCHRUN || this == NVRX || (this == DLROVER && !workload.isLoop());
  }

  String settings(Workload workload) {
    var saves = "the script saves every " + SAVE_EVERY + " steps";
    return switch (this) {
      case BASELINE -> "no checkpoints";
      case TORCHRUN -> saves;
      case MUSTER -> "--elastic, default settings";
      case DLROVER ->
          workload.isLoop()
              ? "flash checkpoint to memory in every step"
              : saves + " (FlashCkptTrainer needs DeepSpeed and transformers 4)";
      case TORCHFT -> "waits for both replicas, heartbeat timeout 0.2 s";
      case TORCHFT_ASYNC ->
          "asynchronous quorum, heartbeat timeout 0.2 s; the survivor continues on half the batch";
      case NVRX -> "in-process restart, one spare, polls every 0.1 s; " + saves;
    };
  }

  /** Returns the shell script of a job. The job has a network of its own, so ports are fixed. */
  String script(Workload workload) {
    boolean hasOwnLoop =
        workload.isLoop() && (this == MUSTER || this == DLROVER || system() == TORCHFT);
    var name =
        hasOwnLoop ? workload.script.replace(".py", "_" + system() + ".py") : workload.script;
    var script = "\"$BENCH_SCRIPTS\"/" + name;
    return switch (this) {
      // The static rendezvous, on 127.0.0.1, starts fastest.
      case BASELINE -> "\"$PYTHON_EXEC\" -m torch.distributed.run --nproc-per-node 2 " + script;
      case TORCHRUN ->
          """
          TORCH_DISABLE_SHARE_RDZV_TCP_STORE=1 "$PYTHON_EXEC" -m torch.distributed.run \
            --standalone --local-addr 127.0.0.1 --nproc-per-node 2 --max-restarts 3 %s
          """
              .formatted(script);
      case MUSTER ->
          "\"$BENCH_MUSTER\" run --run-dir run $BENCH_LEVEL --nproc-per-node 2 " + script;
      // DLRover fails to start its master under current PyTorch; this is the command it would use.
      case DLROVER ->
          """
          "$PYTHON_EXEC" -m dlrover.python.master.main \
            --port 29520 --node_num 1 --job_name bench --platform local &
          DLROVER_MASTER_ADDR=127.0.0.1:29520 ELASTIC_JOB_NAME=bench \
            "$PYTHON_EXEC" -m dlrover.trainer.torch.main \
            --standalone --local-addr 127.0.0.1 --nproc-per-node 2 --max-restarts 3 %s
          """
              .formatted(script);
      case TORCHFT, TORCHFT_ASYNC ->
          """
          export BENCH_MIN_REPLICAS=%d
          export TORCHFT_LIGHTHOUSE=http://127.0.0.1:29510 TORCHFT_USE_OTEL=false
          "$PYTHON_EXEC" "$BENCH_PACKAGES/bin/torchft_lighthouse" --bind 127.0.0.1:29510 \
            --min_replicas $BENCH_MIN_REPLICAS --quorum_tick_ms 20 --join_timeout_ms 10000 \
            --heartbeat_timeout_ms 200 &
          for group in 1 0; do
            REPLICA_GROUP_ID=$group "$PYTHON_EXEC" -m torch.distributed.run \
              --local-addr 127.0.0.1 --master-port 2960$group --max-restarts 3 %s &
          done
          wait $!
          """
              .formatted(ranksAfterKill(), script);
      case NVRX ->
          """
          for rank in 2 1 0; do
            RANK=$rank WORLD_SIZE=3 MASTER_ADDR=127.0.0.1 MASTER_PORT=29500 \
              "$PYTHON_EXEC" "$BENCH_SCRIPTS/nvrx_inprocess.py" %s &
          done
          wait $!
          """
              .formatted(workload.script);
    };
  }

  /** Returns whether the contender's spare is ready, if it starts one in the background. */
  boolean isReady(Job job) throws IOException {
    return this != MUSTER || Runs.progress(job.runFolder()).spares() > 0;
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
