package dev.muster.worker.runtime;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.DeviceCommunicator;
import dev.muster.collectives.ForwardingCommunicator;
import dev.muster.collectives.Operation;
import dev.muster.collectives.Stream;
import dev.muster.collectives.Work;
import java.lang.foreign.MemorySegment;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A group of the CPU with the one of its GPUs: no step commits before both have done it. */
final class WithDevice extends ForwardingCommunicator {
  private static final Logger LOG = LoggerFactory.getLogger(WithDevice.class);

  private final DeviceCommunicator device;
  private final Map<Long, MemorySegment> onGpu = new HashMap<>(); // by the address of a bucket
  private boolean hasReduced;

  /**
   * @param device agrees by {@code cpu}, once all that was started on it is done
   */
  WithDevice(Communicator cpu, DeviceCommunicator device) {
    super(cpu);
    this.device = device;
  }

  @Override
  public MemorySegment allocateBucket(long bytes) {
    var bucket = inner.allocate(bytes);
    onGpu.put(bucket.address(), device.allocate(bytes));
    return bucket;
  }

  @Override
  public Work run(Operation operation, Stream stream) {
    if (operation instanceof Operation.AllReduce all && all.input().equals(all.output())) {
      var bucket = all.input().memory();
      var copy = onGpu.get(bucket.address());
      if (copy != null && copy.byteSize() == bucket.byteSize()) {
        device.copy(bucket, copy);
        var sum = device.allReduce(new Buffer(copy, all.input().dtype()), all.op(), Stream.OWN);
        var work = new CopiedBack(sum, copy, bucket);
        if (stream == Stream.NONE) {
          work.await();
        }
        return work;
      }
    }
    return inner.run(operation, stream);
  }

  /** A reduction on the GPU, whose result is copied to its bucket once. */
  private final class CopiedBack implements Work {
    private final Work sum;
    private final MemorySegment copy;
    private final MemorySegment bucket;
    private boolean isCopied;

    CopiedBack(Work sum, MemorySegment copy, MemorySegment bucket) {
      this.sum = sum;
      this.copy = copy;
      this.bucket = bucket;
    }

    @Override
    public void await() {
      if (isCopied) {
        return;
      }
      sum.await();
      device.copy(copy, bucket);
      isCopied = true;
      if (!hasReduced) {
        hasReduced = true;
        LOG.info("NCCL reduces the gradients: generation={} gpu={}", generation(), device.device());
      }
    }

    @Override
    public boolean isDone() {
      return isCopied || sum.isDone();
    }
  }

  @Override
  public void agree(long step) {
    device.agree(step);
  }

  @Override
  public Optional<DeviceCommunicator> onDevice() {
    return Optional.of(device);
  }
}
