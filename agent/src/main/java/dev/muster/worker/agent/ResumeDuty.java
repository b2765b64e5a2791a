package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/**
 * Reports the saved states of a script's ranks to the master, which decides where their training
 * resumes, and returns the decision to the ranks. A question stays here until it is answered, and
 * each new master gets it again.
 */
final class ResumeDuty {
  private static final int PROBLEM_CHARS_MAX = 1000;

  /**
   * A rank's question about the script's own checkpoint.
   *
   * @param asked null while the states are being listed
   */
  private record Question(
      WorkerId worker, FromWorker.ChooseResume facts, ToMaster.ResumeAsked asked) {}

  private final NodeId node;
  private final MasterLink link;
  private final Map<WorkerId, FromWorker.FindState> waiting = new TreeMap<>();
  private final Map<Long, Question> questions = new TreeMap<>(); // by ticket
  private final List<Long> fetching = new ArrayList<>(); // the generation of each fetch
  private long tickets;
  private long listing; // the ticket with which the waiting ranks' states are listed; 0: none
  private Generation generation = Generation.NONE;
  private int searches; // in that generation
  private ToMaster.StatesHeld report; // of the newest search; null while states are listed
  private ToAgent.StateChosen chosen; // the newest answer of that generation; null: none
  private NodeId unread; // the node from which the newest fetch has failed; null: no failure

  ResumeDuty(NodeId node, MasterLink link) {
    this.node = node;
    this.link = link;
  }

  /**
   * A rank waits for a state. The states are listed once all ranks wait, since all have saved by
   * then.
   *
   * @param ranks the workers of that generation on this node
   */
  void find(
      WorkerId worker, FromWorker.FindState asked, List<WorkerId> ranks, Effects<AgentEvent> fx) {
    if (!ranks.contains(worker) || asked.generation() < generation.number()) {
      return;
    }
    if (generation.number() < asked.generation()) {
      generation = new Generation(asked.generation());
      searches = 0;
      report = null;
      chosen = null;
      listing = 0;
      waiting.clear();
    }
    if (waiting.put(worker, asked) == null && waiting.keySet().containsAll(ranks)) {
      searches++;
      report = null;
      listing = ++tickets;
      fx.perform(new AgentAction.ListStates(listing, asked.generation()));
    }
  }

  void choose(WorkerId worker, FromWorker.ChooseResume facts, Effects<AgentEvent> fx) {
    var question = new Question(worker, facts, null);
    if (facts.step() == 0 && !facts.misfit().isEmpty()) { // no search has come before
      questions.put(++tickets, question);
      fx.perform(new AgentAction.ListStates(tickets, facts.generation()));
    } else {
      ask(++tickets, question, null, fx);
    }
  }

  private void ask(long ticket, Question question, ToMaster.Holdings held, Effects<AgentEvent> fx) {
    var facts = question.facts();
    var asked =
        new ToMaster.ResumeAsked(
            node,
            ticket,
            facts.step(),
            facts.ownStep(),
            facts.firstOwnStep(),
            facts.savedOwnSteps(),
            facts.boundWorldSize(),
            facts.signs(),
            cut(facts.misfit()),
            cut(facts.change()),
            held);
    questions.put(ticket, new Question(question.worker(), facts, asked));
    link.tell(asked, fx);
  }

  private static String cut(String text) {
    return text.substring(0, Math.min(text.length(), PROBLEM_CHARS_MAX));
  }

  void listed(AgentEvent.StatesListed listed, Effects<AgentEvent> fx) {
    if (listed.ticket() == listing) {
      var problems = waiting.values().stream().map(FromWorker.FindState::problem);
      report =
          new ToMaster.StatesHeld(
              node,
              generation,
              searches,
              waiting.values().iterator().next().sharded(),
              listed.holdings(),
              chosen,
              unread == null ? node : unread,
              cut(problems.filter(problem -> !problem.isEmpty()).findFirst().orElse("")));
      link.tell(report, fx);
    } else if (questions.containsKey(listed.ticket())) {
      ask(listed.ticket(), questions.get(listed.ticket()), listed.holdings(), fx);
    }
  }

  void chosen(ToAgent.StateChosen order, Effects<AgentEvent> fx) {
    boolean isAwaited =
        report != null && !report.isAnswered() && order.generation().equals(generation);
    if (isAwaited && order.number() == searches) {
      chosen = order.after(null);
      report = report.answered(chosen);
      unread = null;
      if (order.fetch() != null) {
        fetch(order.fetch(), fx);
      }
      release(fx);
    }
  }

  void chosen(ToAgent.ResumeChosen order, Effects<AgentEvent> fx) {
    var question = questions.remove(order.ticket());
    if (question != null) {
      var decision = order.resume().name().toLowerCase(Locale.ROOT);
      var answer = new ToWorker.ResumeChosen(decision, order.reason(), order.hasOwn());
      fx.perform(new AgentAction.Tell(question.worker(), answer));
    }
  }

  /** Fetches snapshots, also while the ranks start and have not yet asked for a state. */
  void fetch(ToAgent.Fetch order, Effects<AgentEvent> fx) {
    if (order.generation().isBefore(link.seen())) {
      link.refuse(order.generation(), "fetch snapshots", fx);
    } else {
      fetching.add(order.generation().number());
      fx.perform(new AgentAction.FetchSnapshots(order));
    }
  }

  /** Returns whether that fetch was begun here. */
  boolean awaits(AgentEvent.SnapshotsFetched event) {
    return fetching.contains(event.generation());
  }

  /** After a failed fetch the ranks find no snapshot, and their next report names its holder. */
  void fetched(AgentEvent.SnapshotsFetched event, Effects<AgentEvent> fx) {
    fetching.remove(Long.valueOf(event.generation()));
    if (!event.problem().isEmpty()) {
      fx.note("snapshot.unfetched", "generation=" + event.generation() + " " + event.problem());
    }
    if (event.generation() == generation.number()) {
      unread = event.unread();
      release(fx);
    }
  }

  private void release(Effects<AgentEvent> fx) {
    if (listing == 0 || report == null || !report.isAnswered()) {
      return;
    }
    if (!fetching.contains(generation.number())) {
      var state = chosen.state();
      var found =
          new ToWorker.StateFound(
              state == null ? null : MemberForms.medium(state.from()),
              state == null ? 0 : state.generation().number(),
              chosen.step(),
              chosen.sourceRank(),
              chosen.unstored());
      waiting.keySet().forEach(worker -> fx.perform(new AgentAction.Tell(worker, found)));
      waiting.clear();
      listing = 0;
    }
  }

  void ended(WorkerId worker) {
    questions.values().removeIf(question -> question.worker().equals(worker));
  }

  /** The master may be a new one, or a message may have been lost with the link. */
  void welcomed(Effects<AgentEvent> fx) {
    if (report != null) {
      link.tell(report, fx);
    }
    questions.values().stream()
        .filter(question -> question.asked() != null)
        .forEach(question -> link.tell(question.asked(), fx));
  }
}
