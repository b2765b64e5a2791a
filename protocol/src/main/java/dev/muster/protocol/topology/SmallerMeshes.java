package dev.muster.protocol.topology;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Layouts in which a job can go on when too few ranks are left for its own: the same axes, some of
 * them with smaller sizes. Whatever the job's layout cuts equally, they do, too, as a size becomes
 * one of its divisors; only copies may be any number. Each rank then holds more of the model.
 *
 * <p>Which one it is follows from the number of ranks, so that all who know the job agree.
 */
public final class SmallerMeshes {
  /**
   * In the settings of a job's workers: into how many parts the model stays cut at least. Without
   * it the job goes on in its own layout only.
   */
  public static final String SETTING = "fewest-parts";

  /** Neighbours talk most, and stages wait for each other: these are given up later than others. */
  private static final List<Predicate<String>> KEPT =
      List.of(
          ModelDimensions::cutsMatrices,
          ModelDimensions::cutsExperts,
          ModelDimensions::cutsLayers,
          ModelDimensions::cutsWindows);

  private static final Comparator<Mesh> NEAREST =
      Comparator.comparingInt(SmallerMeshes::parts)
          .thenComparingInt(Mesh::unit)
          .thenComparing(SmallerMeshes::kept, SmallerMeshes::compare)
          .reversed();

  /** The factor by which another mesh must use more ranks: its speed is only an estimate. */
  private static final double PROMISE = 1.25;

  private final GroupSizes own;
  private final Optional<ElasticBatch> batch;
  private final List<Mesh> nearestFirst;

  private SmallerMeshes(GroupSizes own, List<Mesh> nearestFirst) {
    this.own = own;
    this.batch = own.batch();
    this.nearestFirst = nearestFirst;
  }

  /**
   * Returns the smaller meshes that a job allows.
   *
   * @param settings the job's worker settings
   * @throws IllegalArgumentException they cannot be read, in a sentence for users
   */
  public static SmallerMeshes of(Map<String, String> settings) {
    var fewest = settings.get(SETTING);
    if (fewest == null) {
      return new SmallerMeshes(GroupSizes.of(settings), List.of());
    }
    if (!settings.containsKey(Mesh.SETTING)) {
      throw new IllegalArgumentException(
          "the job names no layout that could be smaller; leave it out, or name a mesh");
    }
    var mesh = Mesh.parse(settings.get(Mesh.SETTING));
    int parts = parts(mesh);
    if (!fewest.matches("[0-9]{1,9}")
        || Integer.parseInt(fewest) < 1
        || Integer.parseInt(fewest) > parts) {
      throw new IllegalArgumentException(
          "expected 1 to %d, the number of shards that %s splits the model into: %s"
              .formatted(parts, mesh, fewest));
    }
    return new SmallerMeshes(
        GroupSizes.of(settings), smaller(mesh, Integer.parseInt(fewest)).toList());
  }

  private static Stream<Mesh> smaller(Mesh own, int fewest) {
    var found = new ArrayList<List<Mesh.Side>>();
    found.add(List.of());
    for (var side : own.sides()) {
      var longer = new ArrayList<List<Mesh.Side>>();
      for (var sides : found) {
        smallerSizes(side).mapToObj(size -> longer(sides, side.resized(size))).forEach(longer::add);
      }
      found.clear();
      found.addAll(longer);
    }
    return found.stream()
        .map(Mesh::new)
        .filter(mesh -> parts(mesh) >= fewest && mesh.unit() < own.unit())
        .sorted(NEAREST);
  }

  private static IntStream smallerSizes(Mesh.Side side) {
    return side.size() == Mesh.OPEN
        ? IntStream.of(Mesh.OPEN)
        : IntStream.rangeClosed(1, side.size())
            .filter(size -> ModelDimensions.copies(side.name()) || side.size() % size == 0);
  }

  private static List<Mesh.Side> longer(List<Mesh.Side> sides, Mesh.Side last) {
    var longer = new ArrayList<>(sides);
    longer.add(last);
    return List.copyOf(longer);
  }

  /** Into how many a layout cuts a model; ranks that share windows hold the same. */
  public static int parts(Mesh mesh) {
    return mesh.sides().stream()
        .filter(side -> side.kind() != Parallelism.DATA && side.kind() != Parallelism.CONTEXT)
        .mapToInt(side -> Math.max(1, side.size()))
        .reduce(1, Math::multiplyExact);
  }

  private static List<Integer> kept(Mesh mesh) {
    return KEPT.stream()
        .map(kind ->
            mesh.sides().stream()
                .filter(side -> kind.test(side.name()))
                .mapToInt(side -> Math.max(1, side.size()))
                .reduce(1, Math::multiplyExact))
        .toList();
  }

  private static int compare(List<Integer> one, List<Integer> other) {
    return IntStream.range(0, one.size())
        .map(i -> one.get(i).compareTo(other.get(i)))
        .filter(difference -> difference != 0)
        .findFirst()
        .orElse(0);
  }

  /** Whether the job may go on in another layout than its own. */
  public boolean any() {
    return !nearestFirst.isEmpty();
  }

  /** The nearest one with so many ranks; empty: there is none, or the job's own has them. */
  public Optional<Mesh> with(int ranks) {
    return nearestFirst.isEmpty() || own.atMost(ranks) == ranks
        ? Optional.empty()
        : nearestFirst.stream().filter(mesh -> has(mesh, ranks)).findFirst();
  }

  /**
   * What people read of the layout with so many ranks, such as {@code tp=2}; empty: the own one.
   */
  public String words(int ranks) {
    return with(ranks).map(mesh -> words(mesh.of(ranks))).orElse("");
  }

  private static String words(Topology layout) {
    var cut = layout.axes().reversed().stream().filter(axis -> axis.size() > 1).toList();
    return (cut.isEmpty() ? layout.axes().reversed().subList(0, 1) : cut)
        .stream().map(axis -> axis.name() + "=" + axis.size()).collect(Collectors.joining(","));
  }

  private boolean has(Mesh mesh, int ranks) {
    boolean fits = mesh.elastic() ? ranks % mesh.unit() == 0 : ranks == mesh.unit();
    return fits
        && (batch.isEmpty()
            || ranks % mesh.ranksPerShare() == 0
                && batch.get().replicas().contains(ranks / mesh.ranksPerShare()));
  }

  /**
   * Sizes that a group could have now: in another layout, if that gives work to clearly more ranks,
   * and in the job's own; none: no group can form.
   *
   * @param ranks that are there
   * @param minRanks fewest that may go on
   * @param fewest parts of the model
   */
  public List<Integer> sizes(int ranks, int minRanks, int fewest) {
    int most = own.atMost(ranks);
    int whole = most >= own.atLeast(minRanks) ? most : 0;
    int other = whole == ranks ? 0 : atMost(ranks, fewest);
    boolean pays = other >= minRanks && other >= PROMISE * whole;
    return IntStream.of(pays ? other : 0, whole).filter(size -> size > 0).boxed().toList();
  }

  /**
   * The most ranks of which one of these layouts makes a group; 0: there is none.
   *
   * @param ranks that are there
   * @param fewest parts of the model
   */
  public int atMost(int ranks, int fewest) {
    return any()
        ? IntStream.iterate(ranks, size -> size > 0, size -> size - 1)
            .filter(size -> with(size).filter(mesh -> parts(mesh) >= fewest).isPresent())
            .findFirst()
            .orElse(0)
        : 0;
  }
}
