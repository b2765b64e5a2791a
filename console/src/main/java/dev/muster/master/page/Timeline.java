package dev.muster.master.page;

import dev.muster.master.account.History;
import dev.muster.master.account.TimeClass;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/**
 * The worst seed as a picture: generations, what the job did, faults, and a lane per node, or per
 * rack when there are too many nodes. However long the drill, the picture has a bounded size.
 */
public final class Timeline {
  /** Horizontal places are in percent, so that the picture fits any screen. */
  private static final double WIDTH = 100;

  private static final double TOP = 22;
  private static final int COLUMNS = 500;
  private static final int LANES_MAX = 64;
  private static final int LABELLED_ERAS_MAX = 60;

  private final TimelineData scene;
  private final History history;
  private final TimeAxis axis;
  private final Html page = new Html();
  private double y = TOP;

  private Timeline(TimelineData scene, History history) {
    this.scene = scene;
    this.history = history;
    this.axis = new TimeAxis(scene.horizonNs());
  }

  /** The picture, as markup. */
  public static String svg(TimelineData scene, History history) {
    return new Timeline(scene, history).draw();
  }

  private String draw() {
    generations();
    job();
    faults();
    master();
    lanes();
    var all = new Html();
    all.add(
        "<div class=\"plot\"><svg height=\"{}\" role=\"img\" aria-label=\"{}\">",
        y + 8,
        scene.about());
    axis.draw(all, TOP, y);
    return all.raw(page.toString()).raw("</svg></div>").toString();
  }

  private void label(String text, double height) {
    page.add(
        "<text class=\"lane\" x=\"-8\" y=\"{}\" text-anchor=\"end\">{}</text>",
        y + height / 2 + 3.5,
        text);
  }

  // ---- generations

  private void generations() {
    y += 4;
    double height = 18;
    label("generation", height);
    if (history.eras().size() <= LABELLED_ERAS_MAX) {
      history.eras().forEach(era -> era(era, height));
    } else {
      manyEras(height);
    }
    y += height + 6;
  }

  private void era(History.Era era, double height) {
    double width = axis.x(era.toNs()) - axis.x(era.fromNs());
    page.add(
        "<rect class=\"era{}\" x=\"{}%\" y=\"{}\" width=\"{}%\" height=\"{}\"><title>generation {},"
            + " from {} for {}</title></rect>",
        era.generation() % 2,
        axis.x(era.fromNs()),
        y,
        Math.max(0.1, width),
        height,
        era.generation(),
        Words.duration(era.fromNs()),
        Words.duration(era.toNs() - era.fromNs()));
    if (width > 4) {
      page.add(
          "<text class=\"in\" x=\"{}%\" y=\"{}\" text-anchor=\"middle\">{}</text>",
          axis.x(era.fromNs()) + width / 2, y + height / 2 + 3.5, era.generation());
    }
  }

  /** Too many to tell apart: a darker column holds more of them. */
  private void manyEras(double height) {
    var begun = new int[COLUMNS];
    for (var era : history.eras()) {
      begun[column(era.fromNs())]++;
    }
    columns(begun, height, "era1", "new generations");
  }

  private int column(long ns) {
    return (int) Math.min(COLUMNS - 1, (double) ns / scene.horizonNs() * COLUMNS);
  }

  private double columnX(int column) {
    return WIDTH * column / COLUMNS;
  }

  private void columns(int[] counts, double height, String style, String what) {
    int most = Math.max(1, java.util.Arrays.stream(counts).max().orElse(1));
    page.add(
        "<rect class=\"empty\" x=\"{}%\" y=\"{}\" width=\"{}%\" height=\"{}\"/>",
        0, y, WIDTH, height);
    for (int i = 0; i < COLUMNS; i++) {
      if (counts[i] > 0) {
        double tall = Math.max(2, height * counts[i] / most);
        page.add(
            "<rect class=\"{}\" x=\"{}%\" y=\"{}\" width=\"{}%\" height=\"{}\"><title>{}"
                + " {}</title></rect>",
            style, columnX(i), y + height - tall, WIDTH / COLUMNS, tall, counts[i], what);
      }
    }
  }

  // ---- the job

  /** Each column is filled from below with the shares of what the job did in it. */
  private void job() {
    double height = 44;
    label("the job", height);
    var shares = new EnumMap<TimeClass, Bins>(TimeClass.class);
    for (var band : history.bands()) {
      shares
          .computeIfAbsent(band.what(), some -> new Bins(scene.horizonNs(), COLUMNS))
          .add(band.fromNs(), band.toNs());
    }
    int from = 0;
    for (int i = 1; i <= COLUMNS; i++) {
      if (i == COLUMNS || !same(shares, from, i)) {
        jobColumn(shares, from, i, height);
        from = i;
      }
    }
    y += height + 6;
  }

  private static boolean same(Map<TimeClass, Bins> shares, int one, int other) {
    return shares.values().stream().allMatch(bins -> bins.share(one) == bins.share(other));
  }

  private void jobColumn(Map<TimeClass, Bins> shares, int from, int to, double height) {
    double bottom = y + height;
    for (var entry : shares.entrySet()) {
      double tall = height * Math.min(1, entry.getValue().share(from));
      if (tall > 0.05) {
        page.add(
            "<rect class=\"c-{}\" x=\"{}%\" y=\"{}\" width=\"{}%\" height=\"{}\"/>",
            entry.getKey().text(),
            columnX(from),
            bottom - tall,
            WIDTH * (to - from) / COLUMNS,
            tall);
        bottom -= tall;
      }
    }
  }

  // ---- faults

  private void faults() {
    double height = 18;
    label("faults", height);
    var faults = history.events().stream().filter(event -> event.topic().equals("fault")).toList();
    if (faults.size() <= 150) {
      faults.forEach(fault -> mark(fault, height));
    } else {
      var counts = new int[COLUMNS];
      faults.forEach(fault -> counts[column(fault.atNs())]++);
      columns(counts, height, "fault", "faults");
    }
    y += height + 8;
  }

  private void mark(History.Event fault, double height) {
    double x = axis.x(fault.atNs());
    page.add(
        "<svg x=\"{}%\"><path class=\"fault\" d=\"M0 {}l5 -9h-10z\"><title>{} {}</title></path>"
            + "</svg>",
        x, y + height - 3, Words.duration(fault.atNs()), fault.text());
  }

  // ---- lanes

  /** Only when it was ever down. */
  private void master() {
    var outages =
        history.outages().stream().filter(outage -> outage.node() == History.MASTER).toList();
    if (!outages.isEmpty()) {
      double height = 15;
      emptyLane("master", height);
      outages.forEach(outage -> outage("the master", outage, height));
      y += height + 4;
    }
  }

  private void emptyLane(String name, double height) {
    if (!name.isEmpty()) {
      label(name, height - 1);
    }
    page.add(
        "<rect class=\"up\" x=\"{}%\" y=\"{}\" width=\"{}%\" height=\"{}\"/>",
        0, y, WIDTH, height - 1);
  }

  private void lanes() {
    int perLane = 1;
    if (scene.nodes() > LANES_MAX) {
      perLane = Math.max(scene.nodesPerRack(), Math.ceilDiv(scene.nodes(), LANES_MAX));
      perLane = Math.ceilDiv(perLane, scene.nodesPerRack()) * scene.nodesPerRack();
    }
    int lanes = Math.ceilDiv(scene.nodes(), perLane);
    double height = Math.clamp(420.0 / lanes, 6, 15);
    for (int lane = 0; lane < lanes; lane++) {
      lane(lane, perLane, height);
      y += height;
    }
  }

  private void lane(int lane, int perLane, double height) {
    int first = lane * perLane;
    int last = Math.min(scene.nodes(), first + perLane) - 1;
    boolean labelled = height >= 10 || lane % 4 == 0;
    String name =
        perLane == 1
            ? scene.name().apply(first)
            : scene.name().apply(first) + " – " + scene.name().apply(last);
    emptyLane(labelled ? name : "", height);
    var outages =
        history.outages().stream().filter(o -> o.node() >= first && o.node() <= last).toList();
    if (perLane == 1) {
      outages.forEach(outage -> outage(scene.name().apply(first), outage, height));
    } else {
      manyOutages(outages, last - first + 1, height);
    }
    if (perLane == 1) {
      laneFaults(first, height);
    }
  }

  private void outage(String who, History.Outage outage, double height) {
    page.add(
        "<rect class=\"c-down\" x=\"{}%\" y=\"{}\" width=\"{}%\" height=\"{}\"><title>{} down from"
            + " {} for {}</title></rect>",
        axis.x(outage.fromNs()),
        y,
        Math.max(0.2, axis.x(outage.toNs()) - axis.x(outage.fromNs())),
        height - 1,
        who,
        Words.duration(outage.fromNs()),
        Words.duration(outage.toNs() - outage.fromNs()));
  }

  /** As dark as the share of the rack that is down; one node of many still shows. */
  private void manyOutages(List<History.Outage> outages, int nodes, double height) {
    var bins = new Bins(scene.horizonNs(), COLUMNS);
    outages.forEach(outage -> bins.add(outage.fromNs(), outage.toNs()));
    int from = 0;
    for (int i = 1; i <= COLUMNS; i++) {
      if (i == COLUMNS || level(bins, i, nodes) != level(bins, from, nodes)) {
        int level = level(bins, from, nodes);
        if (level > 0) {
          page.add(
              "<rect class=\"c-down\" x=\"{}%\" y=\"{}\" width=\"{}%\" height=\"{}\""
                  + " fill-opacity=\"0.{}\"/>",
              columnX(from),
              y,
              WIDTH * (i - from) / COLUMNS,
              height - 1,
              Math.min(99, 15 + 10 * level));
        }
        from = i;
      }
    }
  }

  /** 0 (none down) to 8 (all). */
  private static int level(Bins bins, int column, int nodes) {
    double share = bins.share(column) / nodes;
    return share < 1e-4 ? 0 : 1 + (int) Math.min(7, 7 * Math.sqrt(share));
  }

  private void laneFaults(int node, double height) {
    var marks = new ArrayList<History.Event>();
    for (var event : history.events()) {
      if (event.node() == node && event.topic().equals("fault")) {
        marks.add(event);
      }
    }
    for (var mark : marks.subList(0, Math.min(marks.size(), 100))) {
      page.add(
          "<circle class=\"fault\" cx=\"{}%\" cy=\"{}\" r=\"2.6\"><title>{} {}</title></circle>",
          axis.x(mark.atNs()), y + (height - 1) / 2, Words.duration(mark.atNs()), mark.text());
    }
  }
}
