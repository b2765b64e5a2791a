package dev.muster.worker.host;

import dev.muster.protocol.message.ToMaster.Gpu;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/** What {@code nvidia-smi} and the log of the kernel say of the GPUs of a host. Pure. */
final class Gpus {
  /** What is asked for, a line for each GPU, with commas between. */
  static final List<String> QUESTION =
      List.of(
          "--query-gpu=index,pci.bus_id,utilization.gpu,temperature.gpu,memory.total,memory.used,"
              + "ecc.errors.uncorrected.volatile.total,name",
          "--format=csv,noheader,nounits");

  /** Of the driver: {@code NVRM: Xid (PCI:0000:3b:00): 79, pid=…}. */
  private static final Pattern XID =
      Pattern.compile("NVRM: Xid \\(PCI:([0-9a-fA-F:.]+)\\): (\\d+)");

  private static final int FIELDS = 8;
  private static final long MIB = 1L << 20;

  private Gpus() {}

  /**
   * In the order of their numbers.
   *
   * @param kernelLog empty: nobody may read it
   */
  static List<Gpu> parse(String answer, String kernelLog) {
    var errors = errors(kernelLog);
    return answer
        .lines()
        .map(line -> line.split("\\s*,\\s*", FIELDS))
        .filter(fields -> fields.length == FIELDS && fields[0].strip().matches("\\d{1,4}"))
        .map(f ->
            new Gpu(
                Integer.parseInt(f[0].strip()),
                f[7].strip(),
                number(f[2]) / 100,
                number(f[3]),
                bytes(f[4]),
                bytes(f[5]),
                whole(f[6]),
                errors.getOrDefault(place(f[1]), 0)))
        .toList();
  }

  /** The newest of each GPU, by its place. */
  private static Map<String, Integer> errors(String kernelLog) {
    var errors = new HashMap<String, Integer>();
    var found = XID.matcher(kernelLog);
    while (found.find()) {
      errors.put(place(found.group(1)), Integer.parseInt(found.group(2)));
    }
    return errors;
  }

  /** Bus and device: one writes 00000000:3B:00.0, the other 0000:3b:00. */
  private static String place(String pci) {
    var parts = pci.strip().toLowerCase(Locale.ROOT).split("[:.]");
    int bus =
        IntStream.range(0, parts.length).filter(i -> parts[i].length() == 2).findFirst().orElse(0);
    return parts[bus] + ":" + (bus + 1 < parts.length ? parts[bus + 1] : "");
  }

  /** NaN for {@code [N/A]} and the like. */
  private static double number(String text) {
    return text.matches("-?\\d+(\\.\\d+)?") ? Double.parseDouble(text) : Double.NaN;
  }

  private static long whole(String text) {
    double value = number(text);
    return Double.isNaN(value) ? -1 : (long) value;
  }

  private static long bytes(String mebibytes) {
    long value = whole(mebibytes);
    return value < 0 ? -1 : value * MIB;
  }
}
