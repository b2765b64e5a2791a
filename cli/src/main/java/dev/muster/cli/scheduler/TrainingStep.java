package dev.muster.cli.scheduler;

import dev.muster.cli.Installation;
import dev.muster.cli.UserError;
import dev.muster.protocol.job.ShellLine;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * How the script of {@link BatchScript} starts the run on its nodes. Only this step may be in a
 * container, because the rest of the script needs Slurm's clients.
 *
 * @param options the user's for srun, as {@code NAME} or {@code NAME=VALUE}
 * @param apptainer the image in which Apptainer runs the command
 * @param checkpoints a folder or URL, if the line names one
 * @param config the configuration file, if the line names one
 */
public record TrainingStep(
    List<String> options,
    Optional<String> apptainer,
    Optional<String> checkpoints,
    Optional<String> config) {
  private static final String MOUNTS = "container-mounts=";
  private static final String FIXED =
      "(nodes|ntasks|ntasks-per-node|ntasks-per-gpu|kill-on-bad-exit|wait)(=.*)?";

  /** Returns whether pyxis adds this option to srun and sbatch. */
  public static boolean isOfPyxis(String option) {
    return option.matches("(no-)?container-(?!id\\b).*");
  }

  /** Returns the lines that set the variables for this step. */
  List<String> settings() {
    check();
    var lines = new ArrayList<String>();
    var passed = options.stream().filter(option -> !usesPyxis() || !option.startsWith(MOUNTS));
    lines.add(array("srun_options", passed.map(option -> "--" + option)));
    if (inContainer()) {
      var java = System.getProperty("java.home");
      var folders = new ArrayList<>(List.of(".", Installation.home().toString(), java));
      checkpoints.filter(place -> !place.contains("://")).ifPresent(folders::add);
      lines.add(array("folders", folders.stream()));
      lines.add(array("files", config.stream()));
      var mounts = options.stream().filter(option -> option.startsWith(MOUNTS));
      lines.add(array("pyxis_mounts", mounts.map(option -> option.substring(MOUNTS.length()))));
      lines.add("apptainer_image=" + ShellLine.quoted(apptainer.orElse("")));
      if (Installation.isCheckout()) {
        lines.add("export MUSTER_JAVA_HOME=" + ShellLine.quoted(java));
      }
    }
    return lines;
  }

  /** Returns whether the run is in a container, where it has no Slurm clients. */
  public boolean inContainer() {
    return apptainer.isPresent() || usesPyxis();
  }

  private boolean usesPyxis() {
    return options.stream().anyMatch(option -> option.matches("container-(image|name)=.*"));
  }

  private void check() {
    for (var option : options) {
      if (!option.matches("[a-z][a-z-]+(=.*)?")) {
        throw UserError.usage(
            "an option for srun must be NAME or NAME=VALUE, on one line: actual=" + option);
      } else if (option.matches(FIXED)) {
        throw UserError.usage(
            "--srun " + option + " conflicts with the script's own; see muster slurm --help");
      }
    }
    if (apptainer.filter(String::isBlank).isPresent()) {
      throw UserError.usage("--apptainer needs an image");
    } else if (apptainer.isPresent() && options.stream().anyMatch(TrainingStep::isOfPyxis)) {
      throw UserError.usage("use --apptainer or the container options of pyxis, not both");
    }
  }

  private static String array(String name, Stream<String> words) {
    return words.map(ShellLine::quoted).collect(Collectors.joining(" ", name + "=(", ")"));
  }
}
