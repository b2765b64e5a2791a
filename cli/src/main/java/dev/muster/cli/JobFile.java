package dev.muster.cli;

import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigResolveOptions;
import dev.muster.protocol.job.ConfigFile;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.job.UserFolders;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.SmallerMeshes;
import dev.muster.trainer.ReferenceTrainers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The effective job as it goes into {@code job.conf}: flags over the file they name over what the
 * user says for all runs ({@code ~/.config/muster/application.conf}) over the defaults.
 *
 * @param shipped whether it trains a model of ours, because nobody named a command
 */
record JobFile(Settings settings, boolean shipped) {
  private static final String SPARES = "muster.job.spares";
  private static final String SETTINGS = "muster.worker.settings.";
  private static final String DECAY_STEPS = SETTINGS + "decay-steps";
  private static final String MODEL = SETTINGS + "model";
  private static final String FEWEST_PARTS = SETTINGS + SmallerMeshes.SETTING;
  private static final int TYPE_BITS = 0xF000; // S_IFMT
  private static final int PIPE = 0x1000; // S_IFIFO

  /**
   * @param defaults of this kind of run, for what neither the file nor the command line names
   */
  static JobFile of(Path file, Map<String, String> overrides, Map<String, String> defaults) {
    var said = new LinkedHashMap<>(overrides);
    var files = files(file);
    defaults.forEach((key, value) -> {
      if (!names(files, key)) {
        said.putIfAbsent(key, value);
      }
    });
    if (said.containsKey(MeshSetting.KEY)
        || files.stream().anyMatch(one -> value(one, MeshSetting.KEY).isPresent())) {
      for (var key : MeshSetting.INPUTS) { // A file's mesh follows the conventions, too.
        files.reversed().forEach(one -> value(one, key).ifPresent(v -> said.putIfAbsent(key, v)));
      }
    }
    return of(file, said);
  }

  /**
   * @param file null for none
   * @param typed keys of the configuration from the command line
   * @throws UserError all that is wrong, at once
   */
  static JobFile of(Path file, Map<String, String> typed) {
    try {
      var files = files(file);
      var overrides = MeshSetting.completed(typed);
      var said = JobSpecReader.read(files, overrides);
      var worker = said.job().worker();
      if (!worker.managed() || !worker.command().isEmpty()) {
        return new JobFile(said, false);
      }
      var shipped = new LinkedHashMap<>(overrides);
      if (!names(files, SPARES)) {
        shipped.putIfAbsent(
            SPARES, "1"); // libraries load for seconds: a warm spare is worth its memory
      }
      if (!ReferenceTrainers.hasGpt() && !names(files, MODEL)) {
        shipped.putIfAbsent(MODEL, "mlp");
      }
      if (!names(files, DECAY_STEPS)) {
        shipped.putIfAbsent(
            DECAY_STEPS, Long.toString(said.job().steps())); // the learning rate ends with the run
      }
      if (fitsFewer(said) && !names(files, FEWEST_PARTS)) {
        shipped.putIfAbsent(FEWEST_PARTS, "1");
      }
      BuiltInGpus.here()
          .choose(said, key -> overrides.containsKey(key) || names(files, key), shipped);
      ReferenceTrainers.kept(said.job().worker().settings())
          .forEach((key, value) -> shipped.put(SETTINGS + key, value));
      return new JobFile(JobSpecReader.read(files, shipped), true);
    } catch (JobSpecException e) {
      throw UserError.usage(e.getMessage());
    }
  }

  /**
   * Whether ranks that hold a model together may go on with fewer, in another layout. Who limits
   * what a rank may take has no room for more of the model.
   */
  private static boolean fitsFewer(Settings said) {
    var settings = said.job().worker().settings();
    var mesh = settings.get(Mesh.SETTING);
    return said.master().trainsMeanwhile()
        && said.job().checkpoint().saves()
        && !settings.containsKey("device-memory")
        && mesh != null
        && Mesh.parse(mesh).unit() > 1;
  }

  /** The job of a run that was started before, as it is in force, with changes. */
  static JobFile read(RunFolder run, Map<String, String> overrides) {
    try {
      return new JobFile(StoredJob.inForce(run, overrides), false);
    } catch (JobSpecException e) {
      throw UserError.usage(e.getMessage());
    }
  }

  /** The job of a run as it was started. */
  static JobFile started(RunFolder run) {
    try {
      return new JobFile(StoredJob.started(run), false);
    } catch (JobSpecException e) {
      throw UserError.usage(e.getMessage());
    }
  }

  /** Weakest first. */
  private static List<Path> files(Path named) {
    if (named != null && isPipe(named)) {
      throw UserError.usage(
          "the configuration is a pipe, which can be read only once: file=%s; save it in a file"
              .formatted(named));
    }
    var ofUser = UserFolders.own().configuration().resolve("application.conf");
    return Stream.of(ofUser, named)
        .filter(file -> file != null && (file.equals(named) || Files.isReadable(file)))
        .toList();
  }

  private static boolean isPipe(Path file) {
    try {
      return ((int) Files.getAttribute(file, "unix:mode") & TYPE_BITS) == PIPE;
    } catch (IOException absent) {
      return false;
    }
  }

  private static boolean names(List<Path> files, String key) {
    return files.stream().anyMatch(file -> names(file, key));
  }

  private static boolean names(Path file, String key) {
    try {
      return ConfigFile.parse(file)
          .resolve(ConfigResolveOptions.defaults().setAllowUnresolved(true))
          .hasPath(key);
    } catch (ConfigException.NotResolved substituted) {
      return true;
    } catch (ConfigException unreadable) {
      return false; // The reader of the job reports the error.
    }
  }

  /** Empty also if the value needs another file, or is no text; the reader then judges it. */
  private static Optional<String> value(Path file, String key) {
    try {
      var options = ConfigResolveOptions.defaults().setAllowUnresolved(true);
      return Optional.of(ConfigFile.parse(file).resolve(options).getString(key));
    } catch (ConfigException absent) {
      return Optional.empty();
    }
  }

  /** A stored job may have the default of {@code keep-last} as a number, where this has auto. */
  JobFile withKeepLastOf(JobSpec stored) {
    var own = spec().checkpoint();
    if (own.retained() != stored.checkpoint().keepLast()) {
      return this;
    }
    var checkpoint =
        new JobSpec.Checkpoint(
            own.memoryEvery(),
            own.copies(),
            own.copyNs(),
            own.persistNs(),
            own.retained(),
            own.keepEvery(),
            own.folder(),
            own.transport());
    return new JobFile(
        new Settings(
            spec().with(checkpoint),
            settings.master(),
            settings.agents(),
            settings.elsewhere(),
            settings.apart(),
            settings.ranksPerAgent()),
        shipped);
  }

  JobSpec spec() {
    return settings.job();
  }

  /** Groups have a multiple of so many workers. */
  int unit() {
    var mesh = spec().worker().settings().get(Mesh.SETTING);
    return mesh == null ? 1 : Mesh.parse(mesh).unit();
  }

  String text() {
    return JobSpecReader.render(settings);
  }
}
