package dev.muster.cli.ssh;

import dev.muster.cli.UserError;
import dev.muster.cli.launchers.TextFile;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.regex.Pattern;

/**
 * An entry of {@code --hosts} or of a hostfile.
 *
 * @param destination as ssh takes it: a name, an address or an alias, with or without USER@
 * @param slots its number of ranks, if the entry has one; otherwise -1
 */
public record Host(String destination, int slots) {
  private static final String FORMS = "[USER@]HOST, HOST:N or HOST slots=N";
  private static final int ENTRY_CHARS_MAX = 1_000;

  /** No name begins with a dash, which ssh would take for an option. */
  private static final Pattern ENTRY =
      Pattern.compile(
          "(?<user>\\w[\\w.@\\\\-]*@)?"
              + "(?:\\[(?<six>[\\w:.%]+)]|(?<name>\\w[\\w.+%-]*"
              + "|\\p{XDigit}*:\\p{XDigit}*:[\\w:.%]*))"
              + "(?::(?<count>\\d{1,4})|\\s+slots\\s*=\\s*(?<slots>\\d{1,4}))?"
              + "(?:\\s+max[-_]slots\\s*=\\s*\\d+)?");

  /** Returns the name without a user. */
  String name() {
    return destination.substring(destination.lastIndexOf('@') + 1);
  }

  /** Reads a list such as {@code a,b:4,me@c}. */
  static List<Host> parse(String list) {
    var entries = new ArrayList<Host>();
    for (var entry : list.split(",")) {
      entries.add(entry(entry.strip(), "bad --hosts:"));
    }
    if (entries.isEmpty()) {
      throw UserError.usage("bad --hosts: expected=" + FORMS + " actual=" + list);
    }
    return merged(entries, "--hosts");
  }

  /** Reads a hostfile of MPI or DeepSpeed, or a plain list with one host on each line. */
  public static List<Host> read(Path hostfile) {
    var entries = new ArrayList<Host>();
    var lines = TextFile.lines(hostfile, "hostfile");
    for (int i = 0; i < lines.size(); i++) {
      var line = lines.get(i).replaceFirst("#.*", "").strip();
      if (!line.isEmpty()) {
        entries.add(entry(line, "bad hostfile: file=%s line=%d".formatted(hostfile, i + 1)));
      }
    }
    if (entries.isEmpty()) {
      throw UserError.usage(
          "the hostfile lists no host: file=" + hostfile + "; add a line NAME slots=N for each");
    }
    return merged(entries, "the hostfile " + hostfile);
  }

  private static Host entry(String text, String where) {
    if (text.length() > ENTRY_CHARS_MAX) {
      throw UserError.usage(where + " an entry has more than " + ENTRY_CHARS_MAX + " characters");
    }
    var match = ENTRY.matcher(text);
    if (!match.matches()) {
      throw UserError.usage(where + " expected=" + FORMS + " actual=" + text);
    }
    var user = match.group("user") == null ? "" : match.group("user");
    var name = match.group("six") == null ? match.group("name") : match.group("six");
    var count = match.group("count") == null ? match.group("slots") : match.group("count");
    return new Host(user + name, count == null ? -1 : Integer.parseInt(count));
  }

  /** As with mpirun, a host that is repeated without a number gets one rank for each mention. */
  private static List<Host> merged(List<Host> entries, String source) {
    var hosts = new LinkedHashMap<String, Host>();
    var numbered = new HashSet<String>();
    for (var entry : entries) {
      var earlier = hosts.get(entry.destination);
      if (entry.slots >= 0) {
        numbered.add(entry.destination);
      }
      if (earlier != null && numbered.contains(entry.destination)) {
        throw UserError.usage(source + " lists " + entry.destination + " twice");
      }
      hosts.put(
          entry.destination,
          earlier == null ? entry : new Host(entry.destination, Math.max(1, earlier.slots) + 1));
    }
    return List.copyOf(hosts.values());
  }
}
