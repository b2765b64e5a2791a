package dev.muster.master.console;

import dev.muster.master.page.Html;
import dev.muster.master.page.Words;
import dev.muster.protocol.run.Recovery;

/** The part of a run's page that lists each recovery with its cause and duration. */
final class RecoveryPart {
  private static final int WITH_OUTPUT_MAX = 50; // only the newest show a worker's output

  private RecoveryPart() {}

  /** Returns the markup; empty if the run has had no recovery. */
  static String part(RunRecord record, RunView view, LostWorkerOutput lostOutput) {
    if (view.recoveries().isEmpty()) {
      return "";
    }
    var page = new Html();
    var longest =
        view.recoveries().stream().mapToDouble(Recovery::totalMs).filter(Double::isFinite).max();
    int all = view.job() == null ? view.recoveries().size() : view.job().recoveries();
    var took = view.recoveries().size() == 1 ? " in " : ", the longest took ";
    page.add(
        "<h2>{}{}</h2><p class=\"lead\">{}</p>",
        Words.plural(all, "recovery"),
        longest.isPresent() ? took + Words.milliseconds(longest.getAsDouble()) : "",
        "Time from the failure to the next committed step, or to the restart if no first step was"
            + " seen; newest first.");
    page.raw("<ol class=\"recoveries\">");
    int drawn = 0;
    for (var r : view.recoveries().reversed()) {
      page.add(
          "<li><b>Generation {} after {}, steps redone: {}</b><p>{}</p><small>detect {}, decide {},"
              + " revoke {}, regroup {}, state {}, first step {}</small>",
          r.generation(),
          Words.milliseconds(r.totalMs()),
          r.stepsRedone() == Recovery.UNKNOWN ? "unknown" : Words.count(r.stepsRedone()),
          r.cause(),
          Words.milliseconds(r.detectMs()),
          Words.milliseconds(r.decideMs()),
          Words.milliseconds(r.revokeMs()),
          Words.milliseconds(r.regroupMs()),
          Words.milliseconds(r.stateMs()),
          Words.milliseconds(r.firstStepMs()));
      if (drawn++ < WITH_OUTPUT_MAX) {
        lostOutput.of(record.lost(r.generation()), page);
      }
      page.raw("</li>");
    }
    return page.raw("</ol>").toString();
  }
}
