package dev.muster.worker.host;

import java.util.Arrays;
import java.util.Optional;
import java.util.regex.Pattern;

/** What a script has run out of, according to its error; pure. The first match counts. */
enum Shortage {
  /** PyTorch's loader workers pass their batches through files named /torch_… there. */
  SHARED_MEMORY(
      "out of shared memory|insufficient shared memory|unable to allocate shared memory"
          + "|unable to write to file </torch_|no space left on device: '/dev/shm/"),
  /** ENOSPC: the free space shows which file system it was. */
  DISK("no space left on device"),
  /** EDQUOT, which the free space does not show, or a failed torch.save, which drops the errno. */
  UNMEASURED("disk quota exceeded|PytorchStreamWriter failed writing|unexpected pos \\d+ vs \\d+");

  private final Pattern pattern;

  Shortage(String pattern) {
    this.pattern = Pattern.compile(pattern, Pattern.CASE_INSENSITIVE);
  }

  static Optional<Shortage> in(String error) {
    return Arrays.stream(values()).filter(each -> each.pattern.matcher(error).find()).findFirst();
  }
}
