package dev.muster.cli;

import dev.muster.cli.torchrun.JaxScript;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.topology.ElasticBatch;
import dev.muster.protocol.topology.Mesh;
import dev.muster.worker.notice.NoticeWatch;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Option;

/**
 * The flags of {@code muster run} that describe the job; each becomes a key of the configuration.
 */
final class JobFlags {
  @Option(
      names = "--workers",
      paramLabel = "N",
      description =
          "World size, for muster master. On muster run, --nnodes times --nproc-per-node gives it."
              + " Default: 4.")
  private Integer workers;

  @Option(names = "--steps", paramLabel = "S", description = "Number of steps to train.")
  private Long steps;

  @Option(names = "--seed", paramLabel = "K", description = "Random seed for the whole job.")
  private Long seed;

  @Option(
      names = "--data",
      paramLabel = "FILE",
      description = "UTF-8 text file to train on, of any size. Default: the built-in text.")
  private Path data;

  @Option(
      names = "--model",
      paramLabel = "gpt|mlp",
      description = "Built-in model: a byte-level GPT, or a small model for quick tests.")
  private String model;

  @Option(
      names = "--optimizer",
      paramLabel = "adamw|agd|wsam|adaml",
      description = "Optimizer for the built-in models. Default: adamw.")
  private String optimizer;

  @Option(
      names = "--min-workers",
      paramLabel = "M",
      description =
          "Fewest workers that continue training. For whole nodes, use --nnodes MIN:MAX. Default:"
              + " the world size.")
  private Integer minWorkers;

  @Option(
      names = "--mesh",
      paramLabel = "AXES",
      description =
          "Device mesh of the ranks, outermost axis first, such as dp,tp=2. Only the axis without a"
              + " size shrinks and grows. After megatron:, deepspeed:, colossalai: or torchtitan:,"
              + " the axes take that framework's order.")
  private String mesh;

  @Option(
      names = "--elastic-batch",
      paramLabel = "N:M,M...",
      description =
          "Maximum global batch size and allowed micro-batch sizes, such as"
              + " 10000:8,12. Muster picks the batch size that divides evenly among the most"
              + " replica counts, and uses only those counts.")
  private String batch;

  @Option(
      names = "--tp",
      paramLabel = "N",
      description = "Tensor parallel size: adds tp=N to --mesh.")
  private Integer tensorParts;

  @Option(
      names = "--pp",
      paramLabel = "N",
      description = "Pipeline parallel size: adds pp=N to --mesh.")
  private Integer stages;

  @Option(
      names = "--cp",
      paramLabel = "N",
      description = "Context parallel size: adds cp=N to --mesh.")
  private Integer spans;

  @Option(
      names = "--ep",
      paramLabel = "N",
      description = "Expert parallel size: adds ep=N to --mesh.")
  private Integer expertParts;

  @Option(
      names = "--no-replace",
      description = "Shrink when a worker is lost instead of replacing it.")
  private boolean noReplace;

  @Option(
      names = "--spares",
      paramLabel = "N",
      description =
          "Number of warm spare workers, per node with --nnodes. Default: 1 with --elastic or a"
              + " built-in model, otherwise 0.")
  private Integer spares;

  @Option(
      names = "--checkpoints",
      paramLabel = "FOLDER|URI",
      description =
          "Where to store checkpoints: a folder, s3://BUCKET/PREFIX or gs://BUCKET/PREFIX. Default:"
              + " in the run folder.")
  private String checkpoints;

  @Option(
      names = "--background-saves",
      description =
          "Let the script's own torch.distributed.checkpoint or Megatron Core saves return after"
              + " a copy to memory, and write their folders in the background.")
  private boolean backgroundSaves;

  @Option(
      names = "--max-restarts",
      paramLabel = "N",
      description =
          "Maximum number of restarts after errors in your code. Infrastructure failures are"
              + " counted separately. Default: 3 if the script has something to resume from,"
              + " otherwise 0.")
  private Integer maxRestarts;

  @Option(
      names = "--on-loss-spike",
      paramLabel = "go-on|skip|back|stop",
      description =
          "What to do when the loss spikes: only report it, skip the update, roll back and skip"
              + " the batches, or fail. Default: go-on.")
  private String lossSpike;

  @Option(
      names = "--max-bad-batches",
      paramLabel = "N",
      description = "Number of batches to skip when a data loader raises an exception. Default: 0.")
  private Integer badBatches;

  @Option(
      names = "--overhead-budget",
      paramLabel = "PERCENT",
      description = "Share of training time for Muster's checks and snapshots. Default: 1%%.")
  private String overheadBudget;

  @Option(
      names = "--fail",
      paramLabel = "rank=R@step=S",
      description =
          "Send SIGKILL to a rank at a given step, once. Repeatable. The summary names those that"
              + " never fired.")
  private List<String> faults = List.of();

  @Option(
      names = "--resume-args",
      paramLabel = "ARGS",
      parameterConsumer = ResumeArguments.class,
      description =
          "Arguments to add to a Python script at a restart or requeue, once it has written a"
              + " checkpoint, such as '--resume {file}'. {file} is the newest whole match of"
              + " --resume-glob, {folder} its folder, {step} the step in its name, and {rank} the"
              + " rank.")
  private String resumeArguments;

  @Option(
      names = "--resume-glob",
      paramLabel = "GLOB",
      description =
          "The script's checkpoint files, for --resume-args, such as 'out/*.pt'. {step} matches"
              + " the step. With {rank}, a checkpoint counts once every rank has its file.")
  private String resumeGlob;

  @Option(
      names = "--managed",
      description = "COMMAND implements the worker protocol, so its processes survive recoveries.")
  private boolean managed;

  @Option(
      names = "--elastic",
      description =
          "When a rank dies, the others recover without a restart. COMMAND is a script that uses"
              + " Trainer, Lightning, Accelerate, Fabric or muster.elastic.")
  private boolean elastic;

  @Option(
      names = "--store",
      paramLabel = "agent|trainer",
      description =
          "Which process hosts PyTorch's rendezvous store (TCPStore): the agent or"
              + " rank 0. Default: agent, but trainer for JAX scripts.")
  private String store;

  @Option(
      names = "--preload",
      negatable = true,
      description =
          "Start the ranks of a Python script faster by forking them, where possible,"
              + " from a process that has already imported its modules. Default: on.")
  private Boolean preload;

  @Option(
      names = "--node-trials",
      negatable = true,
      description =
          "Run a health check on each node before training: exclude broken nodes and"
              + " report slow ones. Default: on.")
  private Boolean nodeTrials;

  @Option(
      names = "--replace-nodes",
      paramLabel = "N",
      description =
          "Let a run of muster slurm or muster kubernetes request up to N nodes at a time, to"
              + " replace lost, slow and drained ones. Default: 0.")
  private Integer replaceNodes;

  @Option(
      names = "--queued-spares",
      paramLabel = "N",
      description =
          "Keep N of the requests of --replace-nodes on hold in Slurm's queue, where they cost"
              + " nothing. Default: 0.")
  private Integer queuedSpares;

  @Option(
      names = "--preemption-notices",
      paramLabel = "aws|gcp|azure|none",
      description =
          "Drain a node when this cloud's metadata service announces its end. With none, Slurm's"
              + " node states are ignored too.")
  private String notices;

  @Option(
      names = "-D",
      paramLabel = "key=value",
      description = "Set any configuration key, for example -Dmuster.job.grace=5s.")
  private Map<String, String> keys = Map.of();

  private void putResumeArguments(Map<String, String> overrides) {
    if ((resumeArguments == null) != (resumeGlob == null)) {
      throw UserError.usage(
          "--resume-args and --resume-glob need each other, as in:"
              + " --resume-args '--resume {file}' --resume-glob 'out/*.pt'");
    }
    boolean unhooked = "false".equalsIgnoreCase(keys.get("muster.worker.settings.framework-hooks"));
    if (resumeArguments != null && (managed || unhooked || "trainer".equals(store))) {
      throw UserError.usage(
          "--resume-args works neither with --managed, --store trainer nor framework-hooks=false");
    }
    if (resumeArguments != null) {
      ResumeArguments.check(resumeArguments, resumeGlob);
    }
    put(overrides, "muster.worker.environment.MUSTER_RESUME_ARGS", resumeArguments);
    put(overrides, "muster.worker.environment.MUSTER_RESUME_GLOB", resumeGlob);
  }

  private Boolean savesInBackground() {
    if (backgroundSaves && managed) {
      throw UserError.usage("--background-saves is for PyTorch scripts; run without --managed");
    }
    return backgroundSaves ? Boolean.TRUE : null;
  }

  private String notices() {
    if (notices != null && !notices.matches("aws|gcp|azure|none")) {
      throw UserError.usage("--preemption-notices takes aws, gcp, azure or none, not " + notices);
    }
    return notices;
  }

  /**
   * What the command line says, as keys of the configuration.
   *
   * @param command empty to leave it to the configuration
   * @param speaks it is known to speak the worker protocol
   */
  Map<String, String> overrides(List<String> command, boolean speaks) {
    var overrides = new LinkedHashMap<String, String>();
    put(overrides, "muster.job.workers", workers);
    put(overrides, "muster.job.steps", steps);
    put(overrides, "muster.job.seed", seed);
    put(overrides, "muster.job.min-workers", minWorkers);
    put(overrides, "muster.checkpoint.folder", checkpoints);
    put(overrides, "muster.job.max-restarts", maxRestarts);
    put(overrides, "muster.job.loss-spike", lossSpike);
    put(overrides, "muster.job.bad-batches", badBatches);
    put(overrides, "muster.overhead-budget", overheadBudget);
    put(overrides, "muster.job.replace", noReplace ? Boolean.FALSE : null);
    put(overrides, "muster.job.spares", spares);
    put(overrides, "muster.job.store", store);
    put(overrides, "muster.job.replace-nodes", replaceNodes);
    put(overrides, "muster.job.queued-spares", queuedSpares);
    put(overrides, "muster.job.node-trials", nodeTrials);
    put(overrides, "muster.worker.environment." + NoticeWatch.VARIABLE, notices());
    put(overrides, "muster.worker.environment.MUSTER_BACKGROUND_SAVES", savesInBackground());
    put(overrides, "muster.worker.settings.preload", preload);
    put(overrides, "muster.worker.settings.model", model);
    put(overrides, "muster.worker.settings.optimizer", optimizer);
    put(overrides, "muster.worker.settings.data", data == null ? null : data.toAbsolutePath());
    put(overrides, "muster.worker.settings." + Mesh.SETTING, layout());
    put(overrides, "muster.worker.environment.MUSTER_MESH", layout());
    put(overrides, "muster.worker.settings." + ElasticBatch.SETTING, sharedBatch());
    put(overrides, "muster.worker.environment.MUSTER_BATCH", sharedBatch());
    put(overrides, "muster.job.faults", faults.isEmpty() ? null : JobSpecReader.list(faults));
    putResumeArguments(overrides);
    if (!command.isEmpty()) {
      overrides.put("muster.worker.managed", Boolean.toString(managed || elastic || speaks));
      overrides.put("muster.worker.command", JobSpecReader.list(command));
    }
    overrides.putAll(keys);
    return overrides;
  }

  /** Neighbours share matrices: they talk most. Null: the user names none. */
  private String layout() {
    var axes =
        axis("pp", stages) + axis("ep", expertParts) + axis("cp", spans) + axis("tp", tensorParts);
    return axes.isEmpty() ? mesh : (mesh == null ? "dp" : mesh) + axes;
  }

  private static String axis(String name, Integer size) {
    return size == null ? "" : "," + name + "=" + size;
  }

  /** The one that is chosen; null: the user names none. */
  private ElasticBatch sharedBatch() {
    try {
      return batch == null ? null : ElasticBatch.wished(batch);
    } catch (IllegalArgumentException e) {
      throw UserError.usage("--elastic-batch: " + e.getMessage());
    }
  }

  /** What the user may say otherwise, here or in the file. */
  Map<String, String> defaults(List<String> command, boolean speaks) {
    if (elastic) {
      return PythonClient.ofElastic(System.getenv());
    }
    if (command.isEmpty() || managed || speaks) {
      return Map.of();
    }
    var defaults = new LinkedHashMap<>(PythonClient.ofPlain(System.getenv()));
    defaults.putAll(JaxScript.defaults(command));
    return defaults;
  }

  Path data() {
    return data;
  }

  private static void put(Map<String, String> overrides, String key, Object value) {
    if (value != null) {
      overrides.put(key, value.toString());
    }
  }
}
