package dev.muster.simulator.masters;

import dev.muster.master.job.Job;
import dev.muster.master.job.PacedRegistrations;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.wiring.CompactingJob;
import dev.muster.master.wiring.LeaderFence;
import dev.muster.master.wiring.LeaderInbox;
import dev.muster.master.wiring.TermJournal;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.CounterRandom;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.ForwardingEffects;
import dev.muster.protocol.message.Message;
import dev.muster.raft.SharedLog;
import dev.muster.simulator.Host;
import dev.muster.simulator.World;
import dev.muster.simulator.cluster.ResumedMaster;
import dev.muster.worker.actor.Journal;
import dev.muster.worker.actor.Transport;
import java.util.ArrayList;

/** The production job core at one master, while that master leads. */
final class LeaderJob {
  /** Few entries between two state snapshots, so that a drill of minutes compacts the journal. */
  private static final int ENTRIES_PER_SNAPSHOT = 300;

  private final World world;
  private final SharedMasters masters;
  private final MasterProcess process;
  private final PeerId id;
  private Host<JobEvent> host; // null: this master does not lead
  private long term;

  LeaderJob(World world, SharedMasters masters, MasterProcess process) {
    this.world = world;
    this.masters = masters;
    this.process = process;
    this.id = new PeerId("master-" + process.machine().index());
  }

  MasterMachine machine() {
    return process.machine();
  }

  /** Returns the newest term in which this master led. */
  long term() {
    return term;
  }

  /** Returns the core's host; null if this master does not lead. */
  Host<JobEvent> host() {
    return host;
  }

  /** Starts the core, and replays the log into it. */
  LeaderInbox.Place start(SharedLog.Term of) {
    var journal = new TermJournal(of);
    var entries = new ArrayList<Object>();
    journal.read(entries::add);
    var config = masters.cluster().config();
    var resumed =
        ResumedMaster.ofLog(
            entries, () -> new Job(config), config, world.buggifier().again(PeerId.MASTER));
    resumed
        .different()
        .forEach(entry -> masters.violated("a replay decided otherwise: entry=" + entry));
    var compacting =
        new PacedRegistrations(
            new CompactingJob(resumed.core(), config, entries.size(), ENTRIES_PER_SNAPSHOT));
    var links = new LeaderFence(of, this::send);
    term = of.number();
    host =
        masters
            .cluster()
            .hosts()
            .host(id, new Ported(compacting, links, journal), this::noMessage, this::perform);
    host.heard(note -> masters.cluster().listener().noted(world.nowNs(), note));
    long aheadNs = entries.isEmpty() ? 0 : resumed.lastNs() - host.clockNs();
    host.clock(aheadNs, process.rate());
    world.add(host);
    masters.started(this);
    boolean former = !entries.isEmpty();
    host.on(new JobEvent.Started(term, former, former ? witnessed() : 0, former));
    masters.cluster().scheduler().ifPresent(scheduler -> host.on(scheduler.ready()));
    return new Here(host);
  }

  /** A run folder may have the newest step, or no step at all. */
  private long witnessed() {
    boolean told = CounterRandom.mix(world.seed(), "witnessed", term, 0) < 0;
    return told ? masters.cluster().committed() : 0;
  }

  private JobEvent noMessage(PeerId from, Message message) {
    throw new IllegalStateException(
        "the messages of agents come through LeaderTracker: " + message);
  }

  private final class Here implements LeaderInbox.Place {
    private final Host<JobEvent> place;

    Here(Host<JobEvent> place) {
      this.place = place;
    }

    @Override
    public void tell(JobEvent event) {
      world.after(0, () -> place.on(event)); // as a mailbox: never within an event of the core
    }

    @Override
    public void end() {
      if (host == place) {
        LeaderJob.this.end();
      }
    }
  }

  private void send(PeerId to, Message message) {
    masters.sends(term);
    process.send(to, message);
  }

  private void perform(Effects.Action action) {
    if (action instanceof JobAction.Finish finish) {
      masters.finished(finish.result());
    } else if (action instanceof JobAction.AskScheduler question) {
      masters.cluster().scheduler().orElseThrow().ask(question);
    } else if (action instanceof JobAction.Disconnect(var node)) {
      process.disconnect(node, "declared dead by the master");
    }
  }

  void pause() {
    if (host != null) {
      host.pause();
    }
  }

  void resume() {
    if (host != null) {
      host.resume();
    }
  }

  /** Stops the job's core on this leader. */
  void end() {
    if (host != null) {
      world.remove(id);
      host = null;
      masters.ended(this);
    }
  }

  /** The core's messages and journal entries go to the links and the log of its master. */
  private final class Ported implements Core<JobEvent> {
    private final Core<JobEvent> core;
    private final Transport links;
    private final Journal journal;
    private final ForwardingEffects<JobEvent> ports =
        new ForwardingEffects<>() {
          @Override
          public void send(PeerId to, Message message) {
            links.send(to, message);
          }

          @Override
          public void persist(Object entry, JobEvent done) {
            var place = host;
            journal.append(
                entry,
                () -> {
                  if (done != null) {
                    place.on(done);
                  }
                });
          }

          @Override
          public boolean buggified(Buggify point, long entity) {
            return world.buggifier().take(PeerId.MASTER, point, entity, nowNs());
          }
        };

    Ported(Core<JobEvent> core, Transport links, Journal journal) {
      this.core = core;
      this.links = links;
      this.journal = journal;
    }

    @Override
    public void on(JobEvent event, Effects<JobEvent> fx) {
      core.on(event, ports.over(fx));
    }
  }
}
