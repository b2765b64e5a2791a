package dev.muster.protocol.job;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigObject;
import com.typesafe.config.ConfigRenderOptions;
import com.typesafe.config.ConfigValue;
import dev.muster.protocol.topology.ElasticBatch;
import dev.muster.protocol.topology.GroupSizes;
import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.ModelDimensions;
import dev.muster.protocol.topology.SmallerMeshes;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Reads all keys, finds unknown ones and pairs that contradict each other, and collects every
 * problem on the way.
 */
final class Checks {
  private static final char UNREADABLE = '\uFFFD'; // what the decoder puts for wrong bytes

  private final Config config;
  private final List<Problem> problems;
  private final Map<Key<?>, Object> values = new LinkedHashMap<>();

  Checks(Config config, List<Problem> problems) {
    this.config = config;
    this.problems = problems;
  }

  @SuppressWarnings("unchecked")
  <T> T get(Key<T> key) {
    return (T) values.get(key);
  }

  private boolean has(Key<?>... keys) {
    return List.of(keys).stream().allMatch(values::containsKey);
  }

  void read() {
    var refused = Collections.newSetFromMap(new IdentityHashMap<ConfigValue, Boolean>());
    for (var key : Keys.ALL) {
      var value = find(key.path());
      var parsed = value == null ? Optional.<Object>empty() : key.parser().parse(value);
      parsed.ifPresent(v -> values.put(key, v));
      if (parsed.isEmpty()
          && value != null
          && refused.add(value)) { // a default that follows a bad key is the same value
        problem(key, "expected " + key.accepted());
      }
    }
  }

  /**
   * Null below a section that is not one: {@link #unknown} says so. A null value is found, and
   * accepted by no key.
   */
  private ConfigValue find(String path) {
    ConfigValue value = config.root();
    for (var element : path.split("\\.")) {
      value = value instanceof ConfigObject object ? object.get(element) : null;
    }
    return value;
  }

  /**
   * @param user what the user wrote, without the reference
   */
  void unknown(Config user) {
    for (var element : user.root().keySet()) {
      if (!element.equals("muster") && NearestKey.distance(element, "muster") <= 2) {
        add(
            user.root().get(element),
            Sources.path("", element),
            "unknown section; nearest known: muster");
      }
    }
    var muster = user.root().get("muster");
    if (muster != null) {
      unknown("muster", muster);
    }
  }

  /**
   * Finds settings of ours that lack the section {@code muster} and would do nothing. A section
   * that others refer to is the user's own.
   *
   * @param user as the user wrote it, unresolved
   */
  void misplaced(Config user) {
    var text = user.root().render(ConfigRenderOptions.concise());
    user.root()
        .forEach((name, value) -> {
          var path = Sources.path("", name);
          boolean referred = text.contains("${" + path) || text.contains("${?" + path);
          if (!name.equals("muster") && !referred) {
            meant(path, value)
                .ifPresent(
                    key -> add(value, path, "has no effect there; did you mean " + key + "?"));
          }
        });
  }

  /** The key of ours that a value outside of {@code muster} was written for, if any. */
  private static Optional<String> meant(String path, ConfigValue value) {
    var below = "muster." + path;
    if (Keys.find(below).isPresent()) {
      return Optional.of(below);
    }
    if (value instanceof ConfigObject section) {
      return Keys.section(below)
          ? section.keySet().stream()
              .map(name -> below + "." + name)
              .filter(key -> Keys.find(key).isPresent() || Keys.section(key))
              .findFirst()
          : Optional.empty();
    }
    return Keys.ALL.stream().map(Key::path).filter(key -> key.endsWith("." + path)).findFirst();
  }

  /**
   * Finds texts in which bytes were no UTF-8: the file was saved in another encoding, which nothing
   * in it names.
   */
  void encoding(Config user) {
    for (var entry : user.entrySet()) {
      var value = entry.getValue();
      if ((entry.getKey() + value.unwrapped()).indexOf(UNREADABLE) >= 0) {
        add(value, entry.getKey(), "is not UTF-8; save the file in that encoding");
      }
    }
  }

  /**
   * @param path the path of {@code value}, a section or not
   */
  private void unknown(String path, ConfigValue value) {
    if (Keys.find(path).isPresent()) {
      return;
    }
    if (value instanceof ConfigObject section && Keys.section(path)) {
      section.keySet().stream()
          .sorted()
          .forEach(e -> unknown(Sources.path(path, e), section.get(e)));
    } else if (Keys.section(path)) {
      add(value, path, "expected a section, such as { … }");
    } else {
      add(value, path, Keys.unknown(path));
    }
  }

  void contradictions() {
    if (has(Keys.WORKERS, Keys.MIN_WORKERS) && get(Keys.MIN_WORKERS) > get(Keys.WORKERS)) {
      problem(Keys.MIN_WORKERS, "expected at most muster.job.workers = " + get(Keys.WORKERS));
    }
    if (has(Keys.LEASE, Keys.BEAT) && 3 * get(Keys.BEAT) > get(Keys.LEASE)) {
      problem(
          Keys.BEAT,
          "expected at most a third of muster.master.lease = "
              + Units.duration(get(Keys.LEASE))
              + ", so that one lost heartbeat does not end the lease");
    }
    if (has(Keys.MANAGED, Keys.COMMAND) && !get(Keys.MANAGED) && get(Keys.COMMAND).isEmpty()) {
      problem(
          Keys.COMMAND,
          "expected a program: muster.worker.managed = false runs an unmanaged command");
    }
    if (has(Keys.DATA_MODE, Keys.RANGE_SIZE)) {
      data(get(Keys.DATA_MODE).equals("leased"), get(Keys.RANGE_SIZE));
    }
    if (has(Keys.FAULTS)) {
      get(Keys.FAULTS).forEach(this::fault);
    }
    if (has(Keys.SETTINGS, Keys.WORKERS) && get(Keys.SETTINGS).containsKey(Mesh.SETTING)) {
      mesh(get(Keys.SETTINGS), get(Keys.WORKERS));
    }
    if (has(Keys.SETTINGS) && get(Keys.SETTINGS).containsKey(SmallerMeshes.SETTING)) {
      smaller(get(Keys.SETTINGS));
    }
    if (has(Keys.SETTINGS, Keys.WORKERS) && get(Keys.SETTINGS).containsKey(ElasticBatch.SETTING)) {
      batch(get(Keys.SETTINGS), get(Keys.WORKERS));
    }
  }

  private void smaller(Map<String, String> settings) {
    var path = Keys.SETTINGS.path() + "." + SmallerMeshes.SETTING;
    try {
      SmallerMeshes.of(settings);
    } catch (IllegalArgumentException e) {
      add(find(path), path, e.getMessage());
    }
    if (has(Keys.MANAGED, Keys.GROUPS)
        && !(get(Keys.MANAGED) && get(Keys.GROUPS).equals("agent"))) {
      add(
          find(path),
          path,
          "expected a trainer that uses Muster's collectives: only its state can be"
              + " resharded; scripts keep their own layout");
    }
    if (has(Keys.MEMORY_EVERY) && get(Keys.MEMORY_EVERY) == 0) {
      add(find(path), path, "expected snapshots: muster.checkpoint.memory-every = 0 makes none");
    }
  }

  private void batch(Map<String, String> settings, int workers) {
    try {
      GroupSizes.of(settings).require(workers);
    } catch (IllegalArgumentException e) {
      var path = Keys.SETTINGS.path() + "." + ElasticBatch.SETTING;
      add(find(path), path, e.getMessage());
    }
  }

  /** Whether the group can shrink so far; to one worker means as far as can be. */
  private void fewest(Mesh mesh) {
    try {
      if (has(Keys.MIN_WORKERS) && get(Keys.MIN_WORKERS) > 1) {
        mesh.of(get(Keys.MIN_WORKERS));
      }
    } catch (IllegalArgumentException e) {
      problem(Keys.MIN_WORKERS, e.getMessage());
    }
  }

  private void mesh(Map<String, String> settings, int workers) {
    try {
      var mesh = Mesh.parse(settings.get(Mesh.SETTING));
      var layout = mesh.byKind(workers);
      new ModelDimensions(
              count(settings, "heads"), count(settings, "layers"), count(settings, "experts"))
          .requireFit(layout);
      fewest(mesh);
    } catch (IllegalArgumentException e) {
      var path = Keys.SETTINGS.path() + "." + Mesh.SETTING;
      add(find(path), path, e.getMessage());
    }
  }

  /** Trainers name their settings as they like; 0: none of this kind. */
  private static int count(Map<String, String> settings, String name) {
    var text = settings.getOrDefault(name, "");
    return text.matches("[0-9]{1,9}") ? Integer.parseInt(text) : 0;
  }

  private void data(boolean leased, int rangeSize) {
    if (leased && rangeSize == 0) {
      problem(Keys.RANGE_SIZE, "expected at least 1, because muster.data.mode = leased");
    } else if (!leased && rangeSize > 0) {
      problem(Keys.RANGE_SIZE, "expected 0, because muster.data.mode = step leases no ranges");
    }
    if (leased && has(Keys.MANAGED) && !get(Keys.MANAGED)) {
      problem(
          Keys.DATA_MODE, "expected step: muster.worker.managed = false runs an unmanaged command");
    }
  }

  private void fault(JobSpec.Fault fault) {
    if (has(Keys.WORKERS) && fault.rank() >= get(Keys.WORKERS)) {
      problem(
          Keys.FAULTS,
          Units.fault(fault) + " expects a rank below muster.job.workers = " + get(Keys.WORKERS));
    }
    boolean countsItself = has(Keys.MANAGED) && !get(Keys.MANAGED); // a script has its own end
    if (fault.step() < 1 || !countsItself && has(Keys.STEPS) && fault.step() > get(Keys.STEPS)) {
      problem(
          Keys.FAULTS,
          Units.fault(fault)
              + " expects a step from 1 to muster.job.steps"
              + (has(Keys.STEPS) ? " = " + get(Keys.STEPS) : ""));
    }
  }

  private void problem(Key<?> key, String text) {
    add(find(key.path()), key.path(), text);
  }

  private void add(ConfigValue value, String path, String text) {
    problems.add(Problem.of(value, path, text));
  }
}
