package dev.muster.master.wiring;

import com.typesafe.config.ConfigFactory;
import java.util.List;
import java.util.TreeSet;

/** What all masters of a run must agree on, as lines of NAME=VALUE so that errors can name it. */
final class SharedMasterSettings {
  private SharedMasterSettings() {}

  /** Values of the job are hashed: they may be long, or hold credentials. */
  static String of(List<String> masters, String job) {
    var lines = new TreeSet<String>();
    lines.add("--masters=" + String.join(",", new TreeSet<>(masters)));
    for (var setting : ConfigFactory.parseString(job).resolve().entrySet()) {
      var value = String.valueOf(setting.getValue().unwrapped());
      lines.add(setting.getKey() + "=" + Integer.toHexString(value.hashCode()));
    }
    return String.join("\n", lines);
  }
}
