package dev.muster.worker.gang;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The devices of an island and what they were given to do: enough that none waits for its next
 * gang, no more, because what has its place cannot be overtaken.
 */
final class Devices {
  /** So many gangs a device has before it, however long they take. */
  private static final int GANGS_AHEAD = 3;

  /** Short ones may be more, until they take that long together. */
  private static final long AHEAD_NS = 10_000_000;

  private final int perHost;
  private final List<Integer> hosts = new ArrayList<>(); // that live
  private final int[] gangs;
  private final long[] workNs;
  private final boolean[] reserved;

  Devices(int hosts, int perHost) {
    this.perHost = perHost;
    for (int host = 0; host < hosts; host++) {
      this.hosts.add(host);
    }
    gangs = new int[hosts * perHost];
    workNs = new long[hosts * perHost];
    reserved = new boolean[hosts * perHost];
  }

  int left() {
    return hosts.size() * perHost;
  }

  boolean lives(int host) {
    return hosts.contains(host);
  }

  void lose(int host) {
    hosts.remove((Integer) host);
  }

  void admit(int host) {
    if (!lives(host)) {
      hosts.add(host);
      hosts.sort(null);
    }
  }

  /** What was kept free for gangs that found no room may be taken again. */
  void unreserve() {
    Arrays.fill(reserved, false);
  }

  /**
   * Takes neighbours that have the least to do. When all have enough, those are kept for this gang,
   * or small gangs would always find room before a large one does.
   *
   * @param ns what the gang is expected to take
   * @return empty: no room
   */
  List<GangCommand.Part> take(int count, long ns) {
    int best = -1;
    int least = 0;
    long bestNs = Long.MAX_VALUE;
    long leastNs = Long.MAX_VALUE;
    for (int from = 0; from + count <= left(); from += count) {
      long work = 0;
      boolean room = true;
      for (int i = from; i < from + count; i++) {
        int device = device(i);
        work = Math.max(work, workNs[device]);
        room &=
            !reserved[device] && (gangs[device] < GANGS_AHEAD || workNs[device] + ns <= AHEAD_NS);
      }
      if (room && work < bestNs) {
        best = from;
        bestNs = work;
      }
      if (work < leastNs) {
        least = from;
        leastNs = work;
      }
    }
    if (best < 0) {
      for (int i = least; i < least + count; i++) {
        reserved[device(i)] = true;
      }
      return List.of();
    }
    var parts = parts(best, count);
    parts.forEach(part -> add(part, 1, ns));
    return parts;
  }

  /** A gang is over. */
  void release(List<GangCommand.Part> parts, long ns) {
    parts.forEach(part -> add(part, -1, -ns));
  }

  private void add(GangCommand.Part part, int count, long ns) {
    int first = part.host() * perHost + part.first();
    for (int device = first; device < first + part.count(); device++) {
      gangs[device] += count;
      workNs[device] += ns;
    }
  }

  /** Maps an index among the live devices to the device's number in the island. */
  private int device(int number) {
    return hosts.get(number / perHost) * perHost + number % perHost;
  }

  private List<GangCommand.Part> parts(int from, int count) {
    var parts = new ArrayList<GangCommand.Part>();
    for (int i = from; i < from + count; ) {
      int first = i % perHost;
      int its = Math.min(perHost - first, from + count - i);
      parts.add(new GangCommand.Part(hosts.get(i / perHost), first, its, i - from));
      i += its;
    }
    return parts;
  }
}
