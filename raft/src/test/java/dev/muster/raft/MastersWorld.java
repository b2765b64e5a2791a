package dev.muster.raft;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * Masters in virtual time, from one seed: messages are lost, late and doubled, hosts lose their
 * power at any write, links are cut, a disk is lost. What must hold is checked at each event.
 */
final class MastersWorld {
  private static final long MS = TimeUnit.MILLISECONDS.toNanos(1);
  private static final int COMMITS_PER_SNAPSHOT = 20;

  private record Event(long atNs, long number, Runnable task) {}

  /** One start of a master. */
  private final class Member implements SharedLog.Host, SharedLog.Listener {
    private final String name;
    private RaftLog log;
    private boolean on = true;
    private long busyUntilNs = nowNs;
    private SharedLog.Term term;
    private String leader = "";
    private long note = -1; // the newest note that this member has received; -1: none

    Member(String name) {
      this.name = name;
    }

    void start() {
      try {
        var records = new MemoryRecords(disks.get(name), this::losesPower);
        log =
            RaftLog.start(
                records,
                name,
                List.copyOf(disks.keySet()),
                "job",
                commitsPerSnapshot,
                new Random(random.nextLong()),
                this,
                this);
      } catch (IOException e) {
        throw new AssertionError(e);
      } catch (MemoryRecords.PowerLostError lost) {
        // another start comes
      }
    }

    private boolean losesPower() {
      boolean lost = faults && chance(0.002);
      if (lost) {
        powerOff();
      }
      return lost;
    }

    void powerOff() {
      powerOff(random.nextLong(5_000 * MS));
    }

    void powerOff(long forNs) {
      on = false;
      term = null;
      if (members.get(name) == this) {
        members.remove(name);
        at(forNs, () -> MastersWorld.this.start(name));
      }
    }

    private void run(Runnable task) {
      if (on) {
        try {
          task.run();
        } catch (MemoryRecords.PowerLostError lost) {
          // the rest of the task is lost with the power
        }
      }
    }

    @Override
    public long nowNs() {
      return nowNs;
    }

    @Override
    public void execute(Runnable task) {
      busyUntilNs = Math.max(busyUntilNs, nowNs) + (chance(0.01) ? random.nextLong(200 * MS) : 1);
      at(busyUntilNs - nowNs, () -> run(task));
    }

    @Override
    public void schedule(Runnable task, long delayNs) {
      timers++;
      at(delayNs, () -> run(() -> execute(task)));
    }

    @Override
    public void send(String to, byte[] message) {
      for (int copies = faults && chance(0.02) ? 2 : 1; copies > 0 && on; copies--) {
        if (!(faults && chance(0.03)) && !cut(name, to)) {
          long delayNs = random.nextLong(2 * MS) + (faults && chance(0.03) ? 800 * MS : 0);
          at(
              delayNs,
              () -> {
                var other = members.get(to);
                if (other != null && !cut(name, to)) {
                  other.log.received(message);
                }
              });
        }
      }
    }

    @Override
    public void leads(SharedLog.Term next) {
      term = next;
      leader = name;
      assertThat(next.number()).as("one leader a term").isGreaterThan(newestTerm);
      newestTerm = next.number();
      assertThat(number(next.note())).as("a note that counts").isGreaterThanOrEqualTo(newestNote);
      requireAllThatCount(next.entries().stream().map(MastersWorld::text).toList());
      write(next);
    }

    private void write(SharedLog.Term to) {
      if (on && term == to) {
        var entry = "%s%d".formatted(chance(0.02) ? "begin" : "entry", written++);
        if (written % 10 == 0) {
          to.note(("note" + written).getBytes(StandardCharsets.UTF_8));
        }
        to.append(entry.getBytes(StandardCharsets.UTF_8), begins(entry), () -> durable(to, entry));
        at(random.nextLong(200 * MS), () -> run(() -> execute(() -> write(to))));
      }
    }

    private void durable(SharedLog.Term of, String entry) {
      assertThat(term).as("durable after its term").isSameAs(of);
      if (begins(entry)) {
        counts.clear();
      }
      counts.add(entry);
      acknowledged++;
    }

    @Override
    public void follows(String other) {
      term = null;
      leader = other;
    }

    @Override
    public void noted(byte[] next) {
      assertThat(number(next)).as("notes in their order").isGreaterThan(note);
      note = number(next);
      newestNote = Math.max(newestNote, note);
    }

    @Override
    public void failed(String reason) {
      throw new AssertionError(name + ": " + reason);
    }
  }

  private final Random random;
  private final int commitsPerSnapshot;
  private final PriorityQueue<Event> events =
      new PriorityQueue<>(Comparator.comparingLong(Event::atNs).thenComparingLong(Event::number));
  private final Map<String, MemoryRecords.Disk> disks = new LinkedHashMap<>();
  private final Map<String, Member> members = new LinkedHashMap<>();
  private final List<String> counts = new ArrayList<>();
  private List<String> apart = List.of();
  private boolean faults;
  private long nowNs;
  private long scheduled;
  private long timers;
  private long newestTerm;
  private long written;
  private long acknowledged;
  private long newestNote = -1;

  MastersWorld(long seed, int size) {
    this(seed, size, COMMITS_PER_SNAPSHOT);
  }

  MastersWorld(long seed, int size, int commitsPerSnapshot) {
    this.commitsPerSnapshot = commitsPerSnapshot;
    random = new Random(seed);
    nowNs = random.nextLong() / 4; // clocks begin anywhere
    for (int i = 0; i < size; i++) {
      disks.put("master" + i, new MemoryRecords.Disk());
    }
    disks.keySet().forEach(name -> at(random.nextLong(3_000 * MS), () -> start(name)));
  }

  private boolean chance(double p) {
    return random.nextDouble() < p;
  }

  private void at(long delayNs, Runnable task) {
    events.add(new Event(nowNs + delayNs, scheduled++, task));
  }

  private boolean cut(String from, String to) {
    return apart.contains(from) != apart.contains(to);
  }

  private void start(String name) {
    var member = new Member(name);
    members.put(name, member);
    member.start();
  }

  private static String text(byte[] entry) {
    return new String(entry, StandardCharsets.UTF_8);
  }

  private static boolean begins(String entry) {
    return entry.startsWith("begin");
  }

  /** Every durable entry is there, in order; entries that were in flight may be there. */
  private void requireAllThatCount(List<String> kept) {
    int from = kept.isEmpty() ? 0 : Math.max(0, counts.indexOf(kept.getFirst()));
    boolean begunAnew =
        !kept.isEmpty() && begins(kept.getFirst()) && !counts.contains(kept.getFirst());
    if (!begunAnew) {
      assertThat(kept)
          .as("entries that count")
          .startsWith(counts.subList(from, counts.size()).toArray(String[]::new));
      assertThat(from == 0 || begins(kept.getFirst())).isTrue();
    }
    counts.clear();
    counts.addAll(kept);
  }

  /** Returns how many timers the members have set. */
  long timers() {
    return timers;
  }

  /** Returns whether the leader may give orders now. */
  boolean mayCommand() {
    return members.get(newestLeader()).term.alone();
  }

  /** Lets time pass. */
  void pass(long ms) {
    long endNs = nowNs + ms * MS;
    while (!events.isEmpty() && events.peek().atNs() <= endNs) {
      var next = events.poll();
      nowNs = next.atNs();
      next.task().run();
      assertThat(members.values().stream().filter(m -> m.term != null && m.term.alone()).count())
          .as("leaders that are alone")
          .isLessThanOrEqualTo(1);
    }
    nowNs = endNs;
  }

  /** Anything may fail meanwhile; one disk is lost at most. */
  void disturb(long ms) {
    faults = true;
    boolean losesDisk = disks.size() > 1 && chance(0.4);
    long calmMs = chance(0.5) ? 4_000 : 700; // between two events, at most
    for (long left = ms; left > 0; ) {
      long part = 1 + random.nextLong(calmMs);
      pass(part);
      left -= part;
      var names = new ArrayList<>(disks.keySet());
      var one = names.get(random.nextInt(names.size()));
      switch (random.nextInt(5)) {
        case 0 -> apart = List.of(one);
        case 1 -> apart = List.of();
        case 2 -> {
          if (members.containsKey(one)) {
            members.get(one).powerOff();
          }
        }
        case 3 -> {
          if (losesDisk && members.containsKey(one)) {
            losesDisk = false;
            disks.put(one, new MemoryRecords.Disk());
            members.get(one).powerOff();
          }
        }
        default -> {}
      }
    }
    faults = false;
    apart = List.of();
  }

  /** Partitions this master from all others, in both directions; an empty name heals that. */
  void cutOff(String name) {
    apart = List.of(name);
  }

  /** Lets time pass until a master leads, and returns how many milliseconds that took. */
  long passUntilSomebodyLeads() {
    long beganNs = nowNs;
    while (newestTerm == 0) {
      pass(1);
    }
    return (nowNs - beganNs) / MS;
  }

  /** Returns the newest master that believes it leads; a former leader may believe so too. */
  String newestLeader() {
    return members.values().stream()
        .filter(member -> member.term != null && member.term.number() == newestTerm)
        .findFirst()
        .orElseThrow()
        .name;
  }

  /** Ends a master, which starts again a second later. */
  void restart(String name) {
    members.get(name).powerOff(1_000 * MS);
  }

  /** The leader is told to exit, and does once it has handed over. */
  void endLeader() {
    var leader = members.get(newestLeader());
    leader.log.resign().thenRun(() -> leader.powerOff(5_000 * MS));
  }

  /** Takes the power of the leader's host for a minute. */
  void losePowerOfLeader() {
    members.get(newestLeader()).powerOff(60_000 * MS);
  }

  /** Takes the power of the leader's host, which comes back without its disk. */
  void loseHostOfLeader(long forMs) {
    var lost = members.get(leader());
    disks.put(lost.name, new MemoryRecords.Disk());
    lost.powerOff(forMs * MS);
  }

  /** Lets time pass until all masters are up and know the same entries. */
  long untilAllKnowAll(long patienceMs) {
    for (long ms = 0; ms < patienceMs; ms += 1_000) {
      var known = members.values().stream().map(each -> each.log.entries()).toList();
      pass(1_000);
      long most = written - 20; // the newest may be on their way
      if (known.size() == disks.size() && known.stream().allMatch(each -> newest(each) >= most)) {
        return ms;
      }
    }
    return patienceMs;
  }

  private static long newest(CompletionStage<List<byte[]>> known) {
    var all = known.toCompletableFuture().getNow(List.of());
    return all.isEmpty() ? -1 : number(all.getLast());
  }

  private static long number(byte[] entry) {
    return entry.length == 0 ? -1 : Long.parseLong(text(entry).replaceAll("[a-z]", ""));
  }

  /** Lets time pass until another master leads. */
  long untilAnotherLeads(long most) {
    long before = newestTerm;
    long ms = 0;
    for (; ms < most && newestTerm == before; ms += 10) {
      pass(10);
    }
    return ms;
  }

  /** Returns the leader on which all masters agree. */
  String leader() {
    var names = members.values().stream().map(member -> member.leader).distinct().toList();
    assertThat(names).as("who leads").hasSize(1).doesNotContain("");
    assertThat(members.get(names.getFirst()).term).isNotNull();
    return names.getFirst();
  }

  int up() {
    return members.size();
  }

  long acknowledged() {
    return acknowledged;
  }

  /** How many entries were written before the note that all masters know, or a newer note. */
  long noteOfAll() {
    return members.values().stream().mapToLong(member -> member.note).min().orElse(-1);
  }

  long written() {
    return written;
  }
}
