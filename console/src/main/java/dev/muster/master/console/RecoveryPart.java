package dev.muster.master.console;

import dev.muster.master.page.Html;
import dev.muster.master.page.Words;
import dev.muster.protocol.run.Recovery;

/** The part of a run's page that says what was lost, why, and how long each recovery took. */
final class RecoveryPart {
  private static final int WITH_WORDS_MAX = 50; // the newest: a page is read, not searched

  private RecoveryPart() {}

  /** Empty when there was none. */
  static String part(RunRecord record, RunView view, LostWorkerOutput words) {
    if (view.recoveries().isEmpty()) {
      return "";
    }
    var page = new Html();
    var longest =
        view.recoveries().stream().mapToDouble(Recovery::totalMs).filter(Double::isFinite).max();
    var took = view.recoveries().size() == 1 ? " in " : ", the longest took ";
    page.add(
        "<h2>{}{}</h2><p class=\"lead\">{}</p>",
        Words.plural(view.recoveries().size(), "recovery"),
        longest.isPresent() ? took + Words.milliseconds(longest.getAsDouble()) : "",
        "Time from the failure to the next committed step, or to the restart if no first step was"
            + " seen; newest first.");
    page.raw("<div class=\"scroll\"><table class=\"figures\"><thead><tr><th>generation<th>total")
        .raw("<th>detect<th>decide<th>revoke<th>regroup<th>state<th>first step")
        .raw("<th class=\"note\">cause</tr></thead><tbody>");
    int drawn = 0;
    for (var r : view.recoveries().reversed()) {
      page.add(
          "<tr><td>{}<td>{}<td>{}<td>{}<td>{}<td>{}<td>{}<td>{}<td class=\"note\">{}",
          r.generation(),
          Words.milliseconds(r.totalMs()),
          Words.milliseconds(r.detectMs()),
          Words.milliseconds(r.decideMs()),
          Words.milliseconds(r.revokeMs()),
          Words.milliseconds(r.regroupMs()),
          Words.milliseconds(r.stateMs()),
          Words.milliseconds(r.firstStepMs()),
          r.cause());
      if (drawn++ < WITH_WORDS_MAX) {
        words.of(record.lost(r.generation()), page);
      }
      page.raw("</tr>");
    }
    return page.raw("</tbody></table></div>").toString();
  }
}
