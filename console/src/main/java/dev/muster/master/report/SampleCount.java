package dev.muster.master.report;

import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.data.Audit;
import dev.muster.worker.data.LastCommit;
import dev.muster.worker.data.SampleAudit;
import dev.muster.worker.data.SampleLogCoverage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adds to a result what the loaders of all ranks really delivered, joined from their logs in the
 * run folder.
 */
public record SampleCount(RunFolder folder) implements UnaryOperator<Result> {
  private static final Logger LOG = LoggerFactory.getLogger(SampleCount.class);

  /**
   * Unchanged when no rank on this host kept a log, as of a plain command, or not all ranks did.
   */
  @Override
  public Result apply(Result result) {
    try {
      var logs = logs();
      if (logs.isEmpty() || Files.exists(folder.samplesIncomplete())) {
        return result;
      }
      if (!SampleLogCoverage.complete(logs)) {
        LOG.info("samples are not counted: the sample logs of some ranks are on other hosts");
        return result;
      }
      if (Files.exists(folder.masterAddresses())
          && (!SampleLogCoverage.everyStep(logs) || lastCommittedStep() < result.steps())) {
        LOG.info("samples are not counted: other nodes of this named run have made some steps");
        return result;
      }
      return with(result, SampleAudit.of(logs));
    } catch (IOException unreadable) {
      LOG.error("cannot count the samples: folder={}", folder.samples(), unreadable);
      return result;
    }
  }

  /** Newest commit that the logs on this host witness; 0 without one. */
  public long lastCommittedStep() throws IOException {
    return LastCommit.of(logs()).step();
  }

  private List<Path> logs() throws IOException {
    if (!Files.isDirectory(folder.samples())) {
      return List.of();
    }
    try (var files = Files.list(folder.samples())) {
      return files.filter(file -> file.toString().endsWith(".log")).sorted().toList();
    }
  }

  private static Result with(Result r, Audit audit) {
    audit.findings().forEach(finding -> LOG.error("samples: {}", finding));
    var samples =
        new Result.Samples(
            audit.committedSteps(),
            audit.delivered(),
            audit.duplicates(),
            audit.missing(),
            audit.exactlyOnce(),
            audit.redoneSteps());
    // a step may have been committed after the last beat that the master heard
    long steps = Math.max(r.steps(), audit.committedSteps());
    return r.with(steps, samples, r.recoveries(), r.standing());
  }
}
