package dev.muster.worker.host;

import dev.muster.protocol.message.ToMaster.Gpu;
import dev.muster.worker.agent.GpuStatus;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/**
 * What {@code nvidia-smi}, NVML and the kernel's log have reported about the GPUs of a host. A GPU
 * that has failed stays failed. Pure; one thread.
 */
final class Gpus {
  /** What is asked for, a line for each GPU, with commas between. */
  static final List<String> QUESTION =
      List.of(
          "--query-gpu=index,pci.bus_id,uuid,utilization.gpu,temperature.gpu,memory.total,"
              + "memory.used,ecc.errors.uncorrected.volatile.total,name",
          "--format=csv,noheader,nounits");

  /** The Xid of a GPU that has fallen off the bus. */
  private static final int LOST = 79;

  /** The Xid of an ECC error that ends only the process whose memory it has hit. */
  private static final int CONTAINED = 94;

  /** Xids of ECC errors that the GPU could not contain or repair. */
  private static final Set<Integer> UNCONTAINED = Set.of(64, 95, 140);

  /**
   * Xids after which a GPU needs a reset or a reboot: double-bit ECC error, halted microcontroller,
   * failed row remapping, NVLink error, fallen off the bus, uncontained ECC error, GSP timeout, GSP
   * error, unrecovered ECC error, failed initialization. Most others are errors of a program.
   */
  private static final Set<Integer> FATAL = Set.of(48, 62, 64, 74, LOST, 95, 119, 120, 140, 143);

  /**
   * Xids of hardware that can end a process without failing its GPU: a remapped row, a contained
   * ECC error, errors of NVLink 5, a new recovery action, and the place of an ECC error.
   */
  private static final Set<Integer> PASSING =
      Set.of(63, CONTAINED, 144, 145, 146, 147, 148, 149, 150, 154, 171, 172);

  /** Domain, bus and device: {@code nvidia-smi} writes 00000000:3B:00.0, the kernel 0000:3b:00. */
  private static final String PCI = "(\\p{XDigit}{4,8}:\\p{XDigit}{2}:\\p{XDigit}{2})";

  private static final Pattern ADDRESS = Pattern.compile(PCI);
  private static final Pattern XID =
      Pattern.compile("(?m)^.*NVRM: Xid \\(PCI:" + PCI + "[.\\d]*\\): (\\d{1,9}).*$");
  private static final Pattern NO_HANDLE =
      Pattern.compile("Unable to determine the device handle for .*?" + PCI);

  private static final int FIELDS = 9;
  private static final long MIB = 1L << 20;

  private final Map<String, Device> devices = new TreeMap<>(); // by PCI address
  private final Map<String, Integer> newestXids = new TreeMap<>();
  private final List<Map.Entry<String, Integer>> raised = new ArrayList<>(); // UUID and Xid
  private final Predicate<String> needsRepair;
  private Set<String> earlierLines; // null before the first report

  private static final class Device {
    Gpu figures; // null if it has never answered
    String uuid = "";
    String fault = "";
    boolean lost;
    int passingFaults;
    boolean answered;
    long eccErrors = -1; // at the last report that had a count
    boolean contained; // excuses the next rise of that count
    boolean uncontained; // by the newest Xid that tells, however old

    void fail(String why) {
      fault = fault.isEmpty() ? why : fault;
    }

    void lose() {
      lost = true;
      fault = "fallen off the bus";
    }
  }

  /** Takes the driver's verdict, by UUID, on a GPU that has had ECC errors. */
  Gpus(Predicate<String> needsRepair) {
    this.needsRepair = needsRepair;
  }

  /** Takes an Xid from NVML's events, as a part of the next report. */
  void raised(String uuid, int xid) {
    raised.add(Map.entry(uuid, xid));
  }

  /**
   * Takes a report. Xids that are in the first one are shown but fail no GPU: the kernel's log
   * outlives the reset that repairs it.
   *
   * @param answer the output of {@code nvidia-smi}, whatever its exit code
   * @param kernelLog empty if it may not be read
   */
  void read(String answer, String kernelLog) {
    devices.values().forEach(device -> device.answered = false);
    parse(answer);
    var xids = XID.matcher(kernelLog).results().toList();
    if (earlierLines == null) {
      earlierLines = new HashSet<>(xids.stream().map(MatchResult::group).toList());
    }
    for (var line : xids) {
      int xid = Integer.parseInt(line.group(2));
      xid(address(line.group(1)), xid, !earlierLines.contains(line.group()));
      if (PASSING.contains(xid)) {
        earlierLines.add(line.group());
      }
    }
    for (var event : raised) {
      devices.keySet().stream()
          .filter(address -> devices.get(address).uuid.equals(event.getKey()))
          .forEach(address -> xid(address, event.getValue(), true));
    }
    raised.clear();
    devices.values().forEach(this::judgeEcc);
  }

  /** Takes a further answer of {@code nvidia-smi}. */
  void add(String answer) {
    parse(answer);
    devices.values().forEach(this::judgeEcc);
  }

  private void parse(String answer) {
    answer
        .lines()
        .map(line -> line.strip().split("\\s*,\\s*", FIELDS))
        .filter(f -> f.length == FIELDS && f[0].matches("\\d{1,4}"))
        .filter(f -> ADDRESS.matcher(f[1]).lookingAt())
        .forEach(this::answered);
    NO_HANDLE.matcher(answer).results().forEach(line -> device(line.group(1)).lose());
  }

  /** The PCI addresses of GPUs that are missing from the report although they are not lost. */
  List<String> missing() {
    return devices.entrySet().stream()
        .filter(each -> !each.getValue().answered && !each.getValue().lost)
        .map(each -> each.getKey() + ".0")
        .toList();
  }

  private void answered(String[] f) {
    var device = device(f[1]);
    device.answered = true;
    device.uuid = f[2].startsWith("GPU-") ? f[2] : device.uuid;
    int index = device.figures == null ? Integer.parseInt(f[0]) : device.figures.index();
    device.figures =
        new Gpu(
            index,
            f[8],
            number(f[3]) / 100,
            number(f[4]),
            bytes(f[5]),
            bytes(f[6]),
            whole(f[7]),
            0);
    if (List.of(f).contains("[GPU is lost]")) {
      device.lose();
    } else if (List.of(f).contains("[GPU requires reset]")) {
      device.fail("requires a reset");
    }
  }

  /** The count lasts until a reset, which a contained error does not need. */
  private void judgeEcc(Device device) {
    long count = device.answered ? device.figures.eccErrors() : -1;
    if (count < 0 || count == device.eccErrors) {
      return;
    }
    boolean unexcused = device.eccErrors >= 0 && count > device.eccErrors && !device.contained;
    if (count > 0 && (unexcused || device.uncontained || needsRepair.test(device.uuid))) {
      device.fail("uncorrectable ECC errors");
    }
    device.eccErrors = count;
    device.contained = false;
  }

  /** A container's kernel log also has the GPUs that the container does not. */
  private void xid(String address, int xid, boolean fresh) {
    newestXids.put(address, xid);
    var device = devices.get(address);
    if (device == null) {
      return;
    }
    device.passingFaults += fresh && PASSING.contains(xid) ? 1 : 0;
    device.contained |= fresh && xid == CONTAINED;
    device.uncontained = UNCONTAINED.contains(xid) || device.uncontained && xid != CONTAINED;
    if (!fresh || !FATAL.contains(xid)) {
      return;
    }
    if (xid == LOST) {
      device.lose();
    } else {
      device.fail("Xid " + xid);
    }
  }

  /** For people, in the order of the GPUs' numbers. A lost GPU has Xid 79 and no figures. */
  List<Gpu> figures() {
    return devices.keySet().stream()
        .filter(address -> devices.get(address).answered || devices.get(address).lost)
        .map(this::figures)
        .toList();
  }

  private Gpu figures(String address) {
    var device = devices.get(address);
    var last = device.figures;
    if (device.lost) {
      String name = last == null ? "GPU" : last.name();
      return new Gpu(index(address), name, Double.NaN, Double.NaN, -1, -1, -1, LOST);
    }
    return new Gpu(
        last.index(),
        last.name(),
        last.busy(),
        last.celsius(),
        last.memoryBytes(),
        last.usedBytes(),
        last.eccErrors(),
        newestXids.getOrDefault(address, 0));
  }

  /** Every GPU that was ever reported, in the order of their numbers. */
  List<GpuStatus> statuses() {
    return devices.entrySet().stream()
        .map(each -> {
          var device = each.getValue();
          return new GpuStatus(
              index(each.getKey()), device.uuid, device.fault, device.lost, device.passingFaults);
        })
        .toList();
  }

  /** {@code nvidia-smi} numbers GPUs in the order of their addresses. */
  private int index(String address) {
    var figures = devices.get(address).figures;
    return figures == null ? List.copyOf(devices.keySet()).indexOf(address) : figures.index();
  }

  private Device device(String pci) {
    return devices.computeIfAbsent(address(pci), _ -> new Device());
  }

  private static String address(String pci) {
    var parts = pci.toUpperCase(Locale.ROOT).split("[:.]");
    return "%08X:%s:%s".formatted(Long.parseLong(parts[0], 16), parts[1], parts[2]);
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
