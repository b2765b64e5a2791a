package dev.muster.master.console;

import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.page.AnomalyText;
import dev.muster.master.page.EventText;
import dev.muster.master.page.Html;
import dev.muster.master.page.StandingText;
import dev.muster.master.page.UtilizationText;
import dev.muster.master.page.Words;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Standing;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/**
 * The top of a run's page: whether it trains, how far it is, its loss, what a failure would cost,
 * and the last failure.
 */
record FirstScreen(RunView view, LostWorkerOutput words) {
  /** Returns the markup, with buttons for these actions. */
  String markup(List<Offer> offers) {
    var page = new Html();
    var job = view.job();
    page.add("<p class=\"kicker\">Run <b>{}</b>{}</p>", view.run(), job == null ? "" : fleet(job));
    headline(page);
    if (job != null) {
      page.raw("<dl class=\"answers\">");
      progress(job, page);
      answer("Loss", StandingText.loss(job.standing()), isStale(), "", page);
      stakes(job, page);
      lastFailure(job, page);
      page.raw("</dl>");
    }
    if (!offers.isEmpty()) {
      page.add("<p class=\"acts\" data-cost=\"{}\">", Offer.costOfRank(view));
      offers.forEach(offer -> button(offer, page));
      page.raw("</p>");
    }
    return page.toString();
  }

  static void button(Offer offer, Html page) {
    page.add(
        "<button data-act=\"{}\" data-target=\"{}\" data-question=\"{}\">{}</button> ",
        offer.act(),
        offer.target(),
        offer.question(),
        offer.label());
  }

  private boolean isStale() {
    return StandingText.isStale(view.job().standing());
  }

  private static String fleet(JobStatus job) {
    var parts = new ArrayList<String>(List.of("", "generation " + job.generation()));
    long nodes = job.ranks().stream().map(JobMXBean.RankRow::node).distinct().count();
    parts.add(
        "%s on %s, %s"
            .formatted(
                Words.plural(job.ranks().size(), "rank"),
                Words.plural(nodes, "node"),
                Words.plural(job.spares(), "spare")));
    parts.addAll(UtilizationText.of(job.utilization()));
    return String.join(" · ", parts);
  }

  private void headline(Html page) {
    var job = view.job();
    var inDoubt = AnomalyPart.of(view).inDoubt();
    page.raw("<h1>");
    if (!inDoubt.isEmpty()) {
      page.raw("<mark>In doubt</mark> ");
    }
    if (job != null && job.standing().notFiniteSince() > 0) {
      page.add("<mark>Loss {}</mark> ", StandingText.loss(job.standing()));
    }
    var result = view.result();
    if (hasFirstCause() && job != null) {
      page.add("Failed{}</h1>", atStep(job)); // the reason has the details of the first cause
      facts(result.reason(), page);
    } else if (result != null) {
      var how = StandingText.word(Condition.of(result.state()));
      page.add("{}: {}</h1>", capitalized(how), result.reason());
    } else if (job == null) {
      page.raw("Waiting for the master's first report</h1>");
    } else {
      page.add("{}</h1>", capitalized(StandingText.condition(job.standing())) + atStep(job));
    }
    var reasons = result == null ? inDoubt : AnomalyText.furtherDoubts(result);
    reasons.forEach(reason -> page.add("<p class=\"doubt\">{}</p>", reason));
    if (job != null) {
      explanation(job, page);
    }
  }

  private boolean hasFirstCause() {
    var result = view.result();
    return result != null
        && result.firstCause() != null
        && Condition.of(result.state()) == Condition.FAILED;
  }

  private static String capitalized(String text) {
    return text.substring(0, 1).toUpperCase(Locale.ROOT) + text.substring(1);
  }

  private static String atStep(JobStatus job) {
    var at = job.standing().condition() == Condition.TRAINING ? ": step " : ", after step ";
    return job.step() == 0 ? "" : at + Words.count(job.step());
  }

  private void explanation(JobStatus job, Html page) {
    var result = view.result();
    var condition = result == null ? job.standing().condition() : Condition.of(result.state());
    switch (condition) {
      case SUCCEEDED -> {}
      case STOPPED, FAILED, NOT_ANSWERING ->
          page.add(
              "<p class=\"facts\">{}, repeat its command, or run <code>{}</code> on its nodes.</p>",
              condition == Condition.NOT_ANSWERING
                  ? "This is the master's last report. If the run is dead"
                  : "To continue the run",
              view.resumeCommand());
      case RUNNING -> facts("The script has reported no step.", page);
      case WAITING_FOR_STEP -> facts("The stack of a rank shows where it is.", page);
      case TRAINING -> facts(job.slowRank(), page);
      default ->
          facts(
              job.state().equals("RUNNING") && condition != Condition.ENDING
                  ? "The script runs, and has made no step yet."
                  : EventText.detail(job.stateDetail()),
              page);
    }
  }

  private static void facts(String text, Html page) {
    page.add("<p class=\"facts\">{}</p>", text);
  }

  private static void answer(String question, String text, boolean stale, String more, Html page) {
    page.add(
        "<div><dt>{}</dt><dd class=\"{}\"><b>{}</b> <small>{}</small></dd></div>",
        question,
        stale ? "stale" : "",
        text,
        more);
  }

  private void progress(JobStatus job, Html page) {
    Standing now = job.standing();
    var more = new ArrayList<String>();
    more.add(StandingText.speed(now, job.unitsPerSecond(), job.unit()));
    if (now.remainingSeconds() > 0) {
      more.add(StandingText.seconds(now.remainingSeconds()) + " left");
    }
    if (isStale()) {
      more.add(StandingText.seconds(now.stepAgeSeconds()) + " ago");
    }
    more.removeIf(String::isEmpty);
    var of = job.totalSteps() > 0 ? " of " + Words.count(job.totalSteps()) : "";
    var step = job.step() == 0 ? "none seen" : Words.count(job.step()) + of;
    answer("Step", step, isStale(), String.join(", ", more), page);
  }

  private void stakes(JobStatus job, Html page) {
    long saved = view.result() == null ? job.checkpointStep() : view.result().checkpointStep();
    saved = saved > 0 ? saved : job.checkpointStep();
    var more = new StringBuilder(saved > 0 ? "In " + view.checkpointPlace() + "." : "");
    if (view.result() == null && job.step() > 0) {
      more.append(" A failed rank costs ")
          .append(StandingText.costOfRank(job.standing(), job.outlook()))
          .append(". The loss of all hosts costs ")
          .append(StandingText.costOfHosts(job.standing(), job.outlook(), saved))
          .append('.');
    }
    var step = saved > 0 ? "step " + Words.count(saved) : "none by Muster";
    answer("Checkpoint", step, false, more.toString().strip(), page);
  }

  private void lastFailure(JobStatus job, Html page) {
    var totals =
        "%s, steps redone: %s"
            .formatted(
                Words.plural(job.recoveries(), "recovery"), StandingText.redone(job.standing()));
    page.add("<div><dt>Failures</dt><dd><b>{}</b> ", totals);
    var cause = view.result() == null ? null : view.result().firstCause();
    var last = job.lastFailure();
    if (cause != null) {
      page.add("<small>First cause: {}</small>", cause.text());
      if (!cause.trace().isEmpty()) {
        page.add("<details><summary>Stack trace</summary><pre>{}</pre></details>", cause.trace());
      }
      words.of(cause.worker(), page);
    } else if (last != null) {
      page.add("<small>Last, at {}: {}</small>", RunPage.time(last.epochMillis()), last.text());
      words.of(last.worker(), page);
    }
    page.raw("</dd></div>");
  }
}
