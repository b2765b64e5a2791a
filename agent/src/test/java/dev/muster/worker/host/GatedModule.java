package dev.muster.worker.host;

import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.PosixStorage;
import dev.muster.state.storage.StorageModule;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** {@code gated:///folder}: a bucket with soft delete, whose shards a test can hold back. */
public final class GatedModule implements StorageModule {
  /** No shard is opened or written until this many have been asked for. */
  static volatile CountDownLatch gate = new CountDownLatch(0);

  @Override
  public String scheme() {
    return "gated";
  }

  @Override
  public CheckpointStorage open(URI place) {
    var folder = new PosixStorage(Path.of(place.getPath()));
    return (CheckpointStorage)
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {CheckpointStorage.class},
            (_, method, arguments) -> {
              if (method.getName().equals("keepsDeleted")) {
                return Optional.of("the bucket has soft delete");
              }
              if (method.getName().matches("put|open")
                  && arguments[1].toString().endsWith(".safetensors")) {
                gate.countDown();
                if (!gate.await(10, TimeUnit.SECONDS)) {
                  throw new IOException("one shard at a time");
                }
              }
              try {
                return method.invoke(folder, arguments);
              } catch (InvocationTargetException e) {
                throw e.getCause();
              }
            });
  }
}
