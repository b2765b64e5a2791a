package dev.muster.cli.torchrun;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * How many GPUs of this machine a process sees, by the rules of CUDA and ROCm.
 *
 * @param present those with a device file, which a container has of the GPUs that it was given
 * @param count those of them that the environment leaves visible
 */
public record VisibleGpus(Vendor vendor, int present, int count) {
  private static final Pattern INDEX = Pattern.compile("\\s*(\\d{1,5})(?!\\d).*");
  private static final Pattern NAME = Pattern.compile("\\s*(GPU-|MIG-).+");

  /** Whose driver has the GPUs. */
  public enum Vendor {
    NONE,
    NVIDIA,
    AMD
  }

  /** Returns the GPUs that a process with this environment sees. */
  public static VisibleGpus of(Map<String, String> environment) {
    return of(Path.of("/"), environment);
  }

  /** NVIDIA comes first: an AMD GPU beside one is usually a part of the processor. */
  static VisibleGpus of(Path root, Map<String, String> environment) {
    int nvidia = deviceFiles(root.resolve("dev"));
    if (nvidia > 0) {
      return new VisibleGpus(
          Vendor.NVIDIA, nvidia, count(environment.get("CUDA_VISIBLE_DEVICES"), nvidia));
    }
    var amd = AmdGpus.present(root);
    var vendor = amd.isEmpty() ? Vendor.NONE : Vendor.AMD;
    return new VisibleGpus(vendor, amd.size(), AmdGpus.visible(amd, environment));
  }

  /** The list ends at the first entry that names no device; one named twice hides all. */
  public static int count(String visible, int present) {
    if (visible == null || present == 0) {
      return present;
    }
    var seen = new HashSet<String>();
    for (var entry : visible.split(",")) {
      var index = INDEX.matcher(entry);
      boolean named = NAME.matcher(entry).matches();
      if (!named && !(index.matches() && Integer.parseInt(index.group(1)) < present)) {
        break;
      }
      if (!seen.add(named ? entry.strip() : index.group(1))) {
        return 0;
      }
    }
    return seen.size();
  }

  private static int deviceFiles(Path devices) {
    try (var files = Files.newDirectoryStream(devices, "nvidia[0-9]*")) {
      int count = 0;
      for (var _ : files) {
        count++;
      }
      return count;
    } catch (IOException e) {
      return 0;
    }
  }
}
