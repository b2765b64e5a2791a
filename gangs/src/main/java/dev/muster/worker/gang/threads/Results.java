package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.Program;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicInteger;

/** What the stages of one program have given so far. Any thread. */
final class Results implements StageData {
  private final Program program;
  private final List<Stage> stages = new ArrayList<>();

  private static final class Stage {
    private final Object[] outputs;
    private final AtomicInteger left;
    private final CompletableFuture<List<Object>> all = new CompletableFuture<>();

    private Stage(int devices) {
      outputs = new Object[devices];
      left = new AtomicInteger(devices);
    }
  }

  Results(Program program) {
    this.program = program;
    program.stages().forEach(stage -> stages.add(new Stage(stage.devices())));
  }

  @Override
  public void put(int stage, int rank, Object output) {
    var its = stages.get(stage);
    its.outputs[rank] = output;
    if (its.left.decrementAndGet() == 0) {
      its.all.complete(Collections.unmodifiableList(Arrays.asList(its.outputs)));
    }
  }

  /** What all devices of a stage gave, by rank, once they have. */
  CompletableFuture<List<Object>> of(int stage) {
    return stages.get(stage).all;
  }

  @Override
  public List<Object> await(int stage) {
    try {
      return of(stage).join();
    } catch (CompletionException e) {
      throw new ProgramLostException("an earlier stage has ended");
    }
  }

  @Override
  public void end(String why) {
    var lost = new ProgramLostException(why);
    stages.forEach(stage -> stage.all.completeExceptionally(lost));
  }

  /** All is computed: what no stage got, by name. */
  Map<String, List<Object>> last() {
    Set<String> used = new HashSet<>();
    program.stages().forEach(stage -> used.addAll(stage.inputs()));
    var last = new TreeMap<String, List<Object>>();
    for (int stage = 0; stage < stages.size(); stage++) {
      var name = program.stages().get(stage).name();
      if (!used.contains(name)) {
        last.put(name, of(stage).join());
      }
    }
    return last;
  }
}
