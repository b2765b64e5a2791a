package dev.muster.protocol.job;

import dev.muster.protocol.topology.ElasticBatch;
import dev.muster.protocol.topology.Mesh;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiFunction;

/**
 * What the command line of one node says. As under torchrun, every node starts its own program,
 * with its own arguments and number of ranks. The rest of the job is the master's, so a node whose
 * line contradicts it is rejected.
 *
 * @param ranks the number of ranks on this node; 0: as the job says
 * @param command the command that its ranks run; empty: the job's, with the job's environment and
 *     settings
 * @param environment the variables of its ranks, which override those of the job
 * @param settings that say how this command is started
 * @param terms what the line says about the whole run, by flag
 */
public record NodeLine(
    int ranks,
    List<String> command,
    Map<String, String> environment,
    Map<String, String> settings,
    Map<String, String> terms) {
  /** The line of a node that takes everything from the job. */
  public static final NodeLine NONE = ofRanks(0);

  /** The term for the number of nodes. */
  public static final String NODES = "--nnodes";

  private static final String PYTHON_PATH = "PYTHONPATH";
  private static final String UNSET = "unset";
  private static final Set<String> OWN_SETTINGS =
      Set.of(ScriptStart.MACROS, ScriptStart.VIRTUAL_LOCAL_RANK, ScriptStart.PRELOAD);

  /** Something that all nodes must agree on: its key, its flag, and its value for a job. */
  private record Term(String key, String flag, BiFunction<JobSpec, Integer, Object> value) {}

  private static final List<Term> TERMS =
      List.of(
          new Term(Keys.MANAGED.path(), "--elastic", (job, _) -> elastic(job.worker())),
          new Term(Keys.AGENTS.path(), NODES, NodeLine::nodes),
          new Term(Keys.CHECKPOINTS.path(), "--checkpoints", (job, _) -> folder(job)),
          new Term(Keys.STEPS.path(), "--steps", (job, _) -> job.openEnded() ? UNSET : job.steps()),
          new Term(Keys.SEED.path(), "--seed", (job, _) -> job.seed()),
          new Term(Keys.SETTINGS.path() + "." + Mesh.SETTING, "--mesh", (job, _) -> mesh(job)),
          setting(ElasticBatch.SETTING, "--elastic-batch"),
          setting("model", "--model"),
          setting("optimizer", "--optimizer"));

  /** Copies the collections. */
  public NodeLine {
    command = List.copyOf(command);
    environment = Map.copyOf(environment);
    settings = Map.copyOf(settings);
    terms = Map.copyOf(terms);
  }

  /**
   * Returns the line of a node.
   *
   * @param own the job as this node's line describes it
   * @param keys that the line sets itself; only their terms are compared with the run's
   */
  public static NodeLine of(Settings own, Set<String> keys) {
    var worker = own.job().worker();
    var settings = new HashMap<>(worker.settings());
    settings.keySet().retainAll(OWN_SETTINGS);
    var terms = terms(own.job(), own.agents());
    TERMS.stream().filter(term -> !keys.contains(term.key)).forEach(t -> terms.remove(t.flag));
    return new NodeLine(
        own.ranksPerAgent(), worker.command(), worker.environment(), settings, terms);
  }

  /** Returns the line of a node that names nothing but its number of ranks. */
  public static NodeLine ofRanks(int ranks) {
    return new NodeLine(ranks, List.of(), Map.of(), Map.of(), Map.of());
  }

  /** Returns all terms of a job for at most so many nodes, by flag. */
  public static Map<String, String> terms(JobSpec job, int nodes) {
    var terms = new TreeMap<String, String>();
    TERMS.forEach(term -> terms.put(term.flag, term.value.apply(job, nodes).toString()));
    return terms;
  }

  /** Returns the job as this node runs it. */
  public JobSpec applyTo(JobSpec job) {
    if (command.isEmpty()) {
      return job;
    }
    var worker = job.worker();
    var variables = new HashMap<>(worker.environment());
    variables.remove(PYTHON_PATH); // that of the shell on the master's node
    variables.putAll(environment);
    if (worker.environment().containsKey(Mesh.VARIABLE)) { // All nodes divide the samples alike.
      variables.compute(Mesh.MODEL_AXES_VARIABLE, (name, _) -> worker.environment().get(name));
    }
    var start = new HashMap<>(worker.settings());
    start.keySet().removeAll(OWN_SETTINGS);
    start.putAll(settings);
    return job.with(
        new JobSpec.WorkerSpec(
            worker.managed(),
            command,
            variables,
            start,
            worker.sharedBytesPerRank(),
            worker.gpus(),
            worker.store(),
            worker.groups()));
  }

  private static Term setting(String name, String flag) {
    return new Term(
        Keys.SETTINGS.path() + "." + name,
        flag,
        (job, _) -> job.worker().settings().getOrDefault(name, UNSET));
  }

  /** Leaves out the kinds of the axes, which the run has decided. */
  private static String mesh(JobSpec job) {
    return job.worker().settings().getOrDefault(Mesh.SETTING, UNSET).replaceAll("\\(\\w+\\)", "");
  }

  private static String elastic(JobSpec.WorkerSpec worker) {
    if (worker.ownGroups()) {
      return "set";
    }
    return worker.managed() ? UNSET + " (a managed program)" : UNSET;
  }

  private static String nodes(JobSpec job, int most) {
    long fewest = Math.ceilDiv((long) job.minWorkers() * most, job.workers());
    return fewest == most ? "" + most : fewest + ":" + most;
  }

  private static String folder(JobSpec job) {
    var folder = job.checkpoint().folder();
    return folder.isEmpty() ? UNSET : folder.replaceAll("(?<=[^/])/+$", "");
  }
}
