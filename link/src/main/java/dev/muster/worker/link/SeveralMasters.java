package dev.muster.worker.link;

import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The addresses of several masters: one after the other, until one of them leads or says who does.
 * Names are looked up anew for each attempt. Any thread.
 */
public final class SeveralMasters implements MasterAddress {
  /** Masters say several times a second who leads: by then they would know of another one. */
  private static final int REFUSALS = 4;

  private final List<String> all;
  private int next;
  private String tried = "";
  private boolean reached;

  /** By master that was unreachable or fell silent, how many more redirects to it are ignored. */
  private final Map<String, Integer> gone = new HashMap<>();

  private String named = ""; // by the last one that was asked

  /**
   * Begins with the first.
   *
   * @param all HOST:PORT
   */
  public SeveralMasters(List<String> all) {
    this.all = List.copyOf(all);
  }

  @Override
  public synchronized boolean named(String leader) {
    named = "";
    int left = gone.getOrDefault(leader, 0);
    if (leader.isEmpty() || left > 0) {
      gone.replace(leader, left - 1);
      return false;
    }
    gone.clear();
    named = leader;
    return true;
  }

  @Override
  public synchronized boolean asked(String leader) {
    return leader.equals(tried);
  }

  @Override
  public synchronized void reached() {
    reached = true;
  }

  /** Others may take longer to notice, and would send this agent back there. */
  @Override
  public synchronized void lost() {
    gone.clear(); // who was gone before this one led may lead now
    gone.put(tried, REFUSALS);
    reached = false;
  }

  @Override
  public Optional<InetSocketAddress> get() {
    return Optional.of(address(next()));
  }

  @Override
  public List<InetSocketAddress> all() {
    return all.stream().map(SeveralMasters::address).toList();
  }

  /** Returns the master to try now, as the masters name each other. */
  synchronized String next() {
    if (!reached && !tried.isEmpty()) {
      gone.merge(tried, 1, Math::max);
    }
    int at = all.indexOf(named);
    named = "";
    if (at < 0) {
      at = next;
    }
    next = (at + 1) % all.size();
    tried = all.get(at);
    reached = false;
    return tried;
  }

  /** Parses HOST:PORT; the host may be an IPv6 address in brackets. */
  static InetSocketAddress address(String text) {
    int colon = text.lastIndexOf(':');
    var host = text.substring(0, colon).replaceAll("^\\[|]$", "");
    return new InetSocketAddress(host, Integer.parseInt(text.substring(colon + 1)));
  }
}
