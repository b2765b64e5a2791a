package dev.muster.master.console;

import dev.muster.master.console.RunView.Point;
import java.util.ArrayList;
import java.util.List;

/** The loss of a run by step, in a bounded number of points that lie evenly. */
final class LossCurve {
  private static final int POINTS_MAX = 600;

  private final List<Point> points = new ArrayList<>();
  private long every = 1; // steps between points

  /** A run that goes back draws over what it gave up. */
  void add(long step, double loss) {
    if (!Double.isFinite(loss) || loss == 0 || step <= 0) { // 0: restored, and not yet trained
      return;
    }
    while (!points.isEmpty() && points.getLast().step() >= step) {
      points.removeLast();
    }
    if (points.isEmpty() || step - points.getLast().step() >= every) {
      points.add(new Point(step, loss));
    }
    if (points.size() > POINTS_MAX) {
      thin();
    }
  }

  private void thin() {
    every = Math.max(2 * every, (points.getLast().step() - points.getFirst().step()) / POINTS_MAX);
    var kept = new ArrayList<Point>();
    for (int i = 0; i < points.size(); i += 2) {
      kept.add(points.get(i));
    }
    points.clear();
    points.addAll(kept);
  }

  List<Point> points() {
    return List.copyOf(points);
  }
}
