package dev.muster.master.account;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.MathContext;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;

/**
 * Where the allocated time went.
 *
 * @param allocated GPU-nanoseconds that there were
 * @param gpuNs of each class, in GPU-nanoseconds; those without any are left out
 */
public record Account(BigInteger allocated, Map<TimeClass, BigInteger> gpuNs) {
  private static final BigDecimal NS_PER_HOUR = new BigDecimal("3.6e12");
  private static final List<TimeClass> UNGROUPED =
      List.of(TimeClass.START, TimeClass.WAIT, TimeClass.DOWN, TimeClass.PAUSED, TimeClass.OVER);

  public Account {
    gpuNs = new TreeMap<>(gpuNs);
  }

  /** Of so many GPUs from the beginning to the end. */
  public Account(long gpus, long elapsedNs, Map<TimeClass, BigInteger> gpuNs) {
    this(BigInteger.valueOf(gpus).multiply(BigInteger.valueOf(elapsedNs)), gpuNs);
  }

  /** Returns the account with this much of its productive time in another class. */
  public Account withProductiveAs(TimeClass other, BigInteger ns) {
    if (ns.signum() == 0) {
      return this;
    }
    var classes = new TreeMap<>(gpuNs);
    classes.merge(TimeClass.PRODUCTIVE, ns.negate(), BigInteger::add);
    classes.merge(other, ns, BigInteger::add);
    return new Account(allocated, classes);
  }

  /**
   * Returns the account without this much time of slots that were in no group. Their classes are
   * not known one by one, so the time is taken from the spares, then from the empty slots, and the
   * rest evenly.
   */
  Account withoutUngrouped(BigInteger ns) {
    var classes = new TreeMap<>(gpuNs);
    var ofSpares = ns.min(of(TimeClass.SPARE));
    classes.put(TimeClass.SPARE, of(TimeClass.SPARE).subtract(ofSpares));
    var ofIdle = ns.subtract(ofSpares).min(of(TimeClass.IDLE));
    classes.put(TimeClass.IDLE, of(TimeClass.IDLE).subtract(ofIdle));
    var others = UNGROUPED.stream().map(this::of).reduce(BigInteger.ZERO, BigInteger::add);
    var rest = ns.subtract(ofSpares).subtract(ofIdle).min(others);
    if (rest.signum() > 0) {
      for (var some : UNGROUPED) {
        classes.put(some, of(some).subtract(of(some).multiply(rest).divide(others)));
      }
    }
    return new Account(classes.values().stream().reduce(BigInteger.ZERO, BigInteger::add), classes);
  }

  public BigInteger sum() {
    return gpuNs.values().stream().reduce(BigInteger.ZERO, BigInteger::add);
  }

  public BigInteger of(TimeClass some) {
    return gpuNs.getOrDefault(some, BigInteger.ZERO);
  }

  /** Of the allocated time, 0 to 1. */
  public double share(TimeClass some) {
    return allocated().signum() == 0
        ? 0
        : new BigDecimal(of(some))
            .divide(new BigDecimal(allocated()), MathContext.DECIMAL64)
            .doubleValue();
  }

  public double gpuHours(BigInteger ns) {
    return new BigDecimal(ns).divide(NS_PER_HOUR, MathContext.DECIMAL64).doubleValue();
  }

  /** First line of {@code accounting.csv}. */
  public static String csvHeader() {
    return "seed,class,slot_ns,slot_hours,share,meaning";
  }

  /** A line for every class, also those without any time, and one that sums them. */
  public String csv(String seed) {
    var lines = new StringJoiner("\n");
    for (var some : TimeClass.values()) {
      lines.add(line(seed, some.text(), of(some), share(some), some.meaning()));
    }
    return lines.add(line(seed, "allocated", sum(), 1, "all of the above")).toString();
  }

  private static String line(
      String seed, String name, BigInteger gpuNs, double share, String meaning) {
    var hours = new BigDecimal(gpuNs).divide(NS_PER_HOUR, MathContext.DECIMAL64);
    return "%s,%s,%s,%s,%.9f,\"%s\""
        .formatted(
            seed,
            name,
            gpuNs,
            hours.setScale(6, java.math.RoundingMode.HALF_EVEN).toPlainString(),
            share,
            meaning);
  }
}
