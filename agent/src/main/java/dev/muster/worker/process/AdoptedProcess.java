package dev.muster.worker.process;

import dev.muster.os.Posix;
import java.util.concurrent.CompletableFuture;

/**
 * A process that was forked by another one and left to this one ({@link Subreaper}); it waits for a
 * word before it begins. Java knows nothing of it, so a thread waits for its end.
 */
public final class AdoptedProcess implements Child {
  private static final long STACK_BYTES = 256 * 1024;

  private final ProcessHandle handle;
  private final String mark;
  private final Runnable word;
  private final CompletableFuture<Integer> exit = new CompletableFuture<>();

  /**
   * Adopts a process: only this object waits for its exit.
   *
   * @param mark its {@link LaunchMark}
   * @param word tells the process to begin
   * @throws IllegalStateException there is no such process
   */
  public AdoptedProcess(long pid, String mark, Runnable word) {
    this.handle =
        ProcessHandle.of(pid)
            .orElseThrow(() -> new IllegalStateException("no such process: pid=" + pid));
    this.mark = mark;
    this.word = word;
    Subreaper.claim(pid);
    Thread.ofPlatform()
        .daemon()
        .stackSize(STACK_BYTES)
        .name("exit-" + pid)
        .start(() -> {
          int value = Posix.waitFor(pid);
          Subreaper.release(pid);
          exit.complete(value);
        });
  }

  @Override
  public ProcessHandle handle() {
    return handle;
  }

  @Override
  public CompletableFuture<Integer> exit() {
    return exit;
  }

  @Override
  public void go() {
    word.run();
  }

  String mark() {
    return mark;
  }
}
