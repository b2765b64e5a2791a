package dev.muster.master.page;

import dev.muster.master.account.Account;
import dev.muster.master.account.TimeClass;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;

/** From allocated to productive time, one loss after the other, largest first. */
public final class Waterfall {
  private static final double HOURS_MIN = 10;

  private final Account account;
  private final double axisFrom;
  private final Html page = new Html();

  private Waterfall(Account account) {
    this.account = account;
    // When almost all is productive the losses would be hair lines: the axis begins later then.
    double productive = account.share(TimeClass.PRODUCTIVE);
    axisFrom = productive < 0.5 ? 0 : Math.max(0, Math.floor((productive - 0.02) * 20) / 20);
  }

  /** All together. */
  public static Account sum(Collection<Account> accounts) {
    var sums = new EnumMap<TimeClass, BigInteger>(TimeClass.class);
    var allocated = BigInteger.ZERO;
    for (var account : accounts) {
      allocated = allocated.add(account.allocated());
      account.gpuNs().forEach((some, ns) -> sums.merge(some, ns, BigInteger::add));
    }
    return new Account(allocated, sums);
  }

  /** Returns the chart as a list, whose rows wrap on a narrow screen. */
  public static String markup(Account account) {
    return new Waterfall(account).draw();
  }

  private String draw() {
    page.raw("<ul class=\"waterfall\" aria-label=\"Goodput waterfall\">");
    row("allocated", "total", account.sum(), 0, 1);
    double left = 1;
    for (var some : losses()) {
      double share = account.share(some);
      row(some.meaning(), some.text(), account.of(some), left - share, left);
      left -= share;
    }
    var productive = TimeClass.PRODUCTIVE;
    row("productive", productive.text(), account.of(productive), 0, account.share(productive));
    page.add(
        "<li class=\"axis\"><span></span><small><span>{} %</span><span>100 %</span></small></li>",
        Words.digits(100 * axisFrom));
    return page.raw("</ul>").toString();
  }

  private List<TimeClass> losses() {
    return Arrays.stream(TimeClass.values())
        .filter(some -> some != TimeClass.PRODUCTIVE && account.of(some).signum() > 0)
        .sorted(Comparator.comparing(account::of).reversed())
        .toList();
  }

  private double percentOfAxis(double share) {
    return 100 * Math.clamp((share - axisFrom) / (1 - axisFrom), 0, 1);
  }

  private void row(String name, String timeClass, BigInteger ns, double from, double to) {
    page.add(
        "<li title=\"{}\"><span>{}</span><svg aria-hidden=\"true\"><rect class=\"c-{}\" x=\"{}%\""
            + " width=\"{}%\" height=\"100%\"/></svg><span>{}</span><span>{}</span></li>",
        timeClass,
        name,
        timeClass,
        percentOfAxis(from),
        Math.max(0.2, percentOfAxis(to) - percentOfAxis(from)),
        account.gpuHours(account.sum()) >= HOURS_MIN
            ? Words.hours(account.gpuHours(ns))
            : Words.duration(ns.doubleValue()),
        Words.percent(to - from));
  }
}
