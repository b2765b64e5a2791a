package dev.muster.master.console;

import dev.muster.master.jmx.HostRow;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;

/**
 * The ranks and nodes as far as the dashboard shows them: figures that change all the time are
 * rounded as on the page, or left out. Cheap to make and to compare, also for many nodes.
 */
final class ParticipantsView {
  /** A heartbeat younger than this is shown as "just now". */
  static final int JUST_NOW_SECONDS = 3;

  private static final long MEMORY_SHOWN = 1L << 29; // half of the page's resolution

  private ParticipantsView() {}

  private record Rank(String worker, long pid, long memory) {}

  private record Node(
      String name,
      String state,
      String note,
      int workers,
      long age,
      long lease,
      long clock,
      long memory,
      List<Gpu> gpus) {}

  private record Gpu(long busy, long celsius, long eccErrors, int xid) {}

  /** Returns the values from which the list of ranks is rendered. */
  static List<Object> of(RunView view) {
    var all = new ArrayList<Object>();
    if (view.job() == null) {
      return all;
    }
    var bytes = new HashMap<String, Long>();
    view.hosts().forEach(host -> bytes.putAll(host.workerBytes()));
    all.add(view.job().slowRank());
    all.add(view.rankTimes());
    for (var rank : view.job().ranks()) {
      long memory = bytes.getOrDefault(rank.worker(), 0L) / MEMORY_SHOWN;
      all.add(new Rank(rank.worker(), rank.pid(), memory));
    }
    return all;
  }

  /** Returns the values from which the table of nodes is rendered. */
  static List<Object> hosts(RunView view) {
    var hosts = new HashMap<String, HostRow>();
    view.hosts().forEach(host -> hosts.put(host.node(), host));
    var all = new ArrayList<Object>();
    for (var node : view.nodes()) {
      var host = hosts.get(node.node());
      double age = node.beatAgeSeconds();
      all.add(
          new Node(
              node.node(),
              node.state(),
              node.note(),
              node.workers(),
              age < JUST_NOW_SECONDS ? 0 : (long) Math.rint(age),
              host == null ? 0 : (long) Math.ceil(host.leaseLeftSeconds()),
              host == null ? 0 : Math.round(host.clockOffsetSeconds()),
              host == null ? 0 : (host.memoryBytes() - host.freeBytes()) / MEMORY_SHOWN,
              host == null ? List.of() : host.gpus().stream().map(ParticipantsView::gpu).toList()));
    }
    return all;
  }

  private static Gpu gpu(HostRow.GpuRow gpu) {
    return new Gpu(
        Math.round(20 * gpu.busyRatio()),
        Math.round(gpu.celsius() / 5),
        gpu.eccErrors(),
        gpu.xid());
  }
}
