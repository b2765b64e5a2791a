package dev.muster.cli.kubernetes;

import dev.muster.cli.UserError;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine.Option;

/** The flags of {@code muster kubernetes} that describe a pod. */
final class PodFlags {
  private static final int GRACE_SECONDS_MIN = 15;
  private static final String NUMBER = "\\d+(\\.\\d+)?";

  /** The usual names of device plugins for InfiniBand, RoCE and EFA. */
  private static final String RDMA =
      "(?i).*(rdma|infiniband|roce(?!ss)|mlnx|mellanox|/(efa|ib|hostdev)\\b).*";

  @Option(
      names = "--image",
      paramLabel = "IMAGE",
      description = "Image with PyTorch, and with Muster unless you set --muster-image. Required.")
  String image;

  @Option(
      names = "--muster-image",
      paramLabel = "IMAGE",
      description = "Image built from Muster's Containerfile. An init container copies Muster.")
  String musterImage;

  @Option(
      names = "--volume",
      paramLabel = "CLAIM:/PATH[:ro]",
      converter = Volume.Converter.class,
      description =
          "Mount a PersistentVolumeClaim, or a folder of each node if CLAIM begins with a slash."
              + " Repeatable.")
  List<Volume> volumes = List.of();

  @Option(
      names = "--upload",
      paramLabel = "PATH",
      description = "Put a small local file or folder into the pods' working folder. Repeatable.")
  List<Path> uploads = List.of();

  @Option(
      names = "--workdir",
      paramLabel = "/PATH",
      description = "Working folder. Default: the image's, or an empty one with --upload.")
  String workingFolder;

  @Option(
      names = "--gpus",
      paramLabel = "N",
      description = "NVIDIA GPUs per pod, and the default of --nproc-per-node.")
  int gpus;

  @Option(names = "--cpus", paramLabel = "N", description = "CPUs to request per pod.")
  String cpus;

  @Option(
      names = "--memory",
      paramLabel = "SIZE",
      description = "Memory per pod, such as 64Gi. It includes /dev/shm.")
  String memory;

  @Option(
      names = "--resource",
      paramLabel = "NAME=AMOUNT",
      description = "Another resource per pod, such as rdma/hca=1. Repeatable.")
  Map<String, String> resources = Map.of();

  @Option(names = "--env", paramLabel = "NAME=VALUE", description = "Set a variable. Repeatable.")
  Map<String, String> environment = Map.of();

  @Option(
      names = "--env-from",
      paramLabel = "SECRET",
      description = "Set variables from a Secret, such as S3 credentials. Repeatable.")
  List<String> environmentSecrets = List.of();

  @Option(
      names = "--node-selector",
      paramLabel = "LABEL=VALUE",
      description = "Use only nodes with this label. Repeatable.")
  Map<String, String> nodeSelector = Map.of();

  @Option(
      names = "--toleration",
      paramLabel = "KEY",
      description = "Also use nodes with this NoSchedule taint. Repeatable.")
  List<String> tolerations = List.of();

  @Option(names = "--service-account", paramLabel = "NAME", description = "The pods' account.")
  String serviceAccount;

  @Option(
      names = "--pull-secret",
      paramLabel = "SECRET",
      description = "Credentials for pulling the images. Repeatable.")
  List<String> pullSecrets = List.of();

  @Option(
      names = "--user",
      paramLabel = "UID[:GID]|auto",
      description = "User of the pods; auto leaves it to the image or cluster. Default: 1000.")
  String user = "1000";

  @Option(
      names = "--capability",
      paramLabel = "NAME",
      description =
          "Add a Linux capability, such as IPC_LOCK for RDMA. Needs --user 0. Repeatable.")
  List<String> capabilities = List.of();

  @Option(
      names = "--annotation",
      paramLabel = "KEY=VALUE",
      description = "Annotation for the pods, such as one that attaches a network. Repeatable.")
  Map<String, String> annotations = Map.of();

  @Option(
      names = "--grace-period",
      paramLabel = "SECONDS",
      description = "Time that an evicted pod has to leave the run or save it. Default: 120.")
  int graceSeconds = 120;

  /** Refuses what Kubernetes would accept but could not run, or would explain less well. */
  void check() {
    require(image != null && !image.isBlank(), "--image is missing: name an image with PyTorch");
    require(gpus >= 0, "bad --gpus: expected>=0 actual=" + gpus);
    require(
        cpus == null || cpus.matches(NUMBER + "m?"),
        "bad --cpus: expected a number such as 8 or 500m, actual=" + cpus);
    require(
        memory == null || memory.matches(NUMBER + "[MGT]i?"),
        "bad --memory: expected a size such as 64Gi or 1500Mi, actual=" + memory);
    security().check();
    require(
        graceSeconds >= GRACE_SECONDS_MIN,
        "bad --grace-period: expected>=" + GRACE_SECONDS_MIN + " actual=" + graceSeconds);
    require(
        workingFolder == null || workingFolder.startsWith("/"),
        "bad --workdir: expected an absolute path, actual=" + workingFolder);
    require(
        !environment.containsKey(PodTemplate.TOKEN_VARIABLE),
        "the token does not belong in --env; use --secret");
  }

  PodSecurity security() {
    return new PodSecurity(user, capabilities);
  }

  /** It is no error, because the nodes may have raised the limit. */
  Optional<String> memlockWarning() {
    return resources.keySet().stream()
        .filter(name -> name.matches(RDMA) && !security().capabilities().contains("IPC_LOCK"))
        .findFirst()
        .map(name ->
            ("RDMA over %s needs locked memory, which pods often have only 8 MiB of; unless the"
                    + " nodes' container runtime has LimitMEMLOCK=infinity, add --user 0"
                    + " --capability IPC_LOCK")
                .formatted(name));
  }

  /** Refuses a place for checkpoints at which the pods could not meet. */
  void requireShared(String checkpoints, String run) {
    if (checkpoints.contains("://")) {
      return;
    }
    var folder = Path.of(workingFolder == null ? "" : workingFolder).resolve(checkpoints);
    var volume =
        volumes.stream()
            .filter(each -> folder.normalize().startsWith(each.path()))
            .max(Comparator.comparingInt(each -> each.path().getNameCount()));
    require(
        volume.isPresent() && !volume.get().readOnly(),
        "--checkpoints "
            + checkpoints
            + " is on no writable --volume, so the pods would not find each other and would lose"
            + " their checkpoints; use --volume CLAIM:/shared --checkpoints /shared/"
            + run
            + ", or s3://BUCKET/PREFIX");
  }

  private static void require(boolean holds, String problem) {
    if (!holds) {
      throw UserError.usage(problem);
    }
  }
}
