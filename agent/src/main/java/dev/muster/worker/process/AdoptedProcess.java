package dev.muster.worker.process;

import dev.muster.os.Posix;
import java.util.concurrent.CompletableFuture;

/**
 * A process that a preload parent has forked, and that this JVM has inherited ({@link Subreaper}).
 * It waits for permission before it begins. Java has not started the process, so a thread waits for
 * its exit.
 */
public final class AdoptedProcess implements Child {
  private static final long STACK_BYTES = 256 * 1024;

  private final ProcessHandle handle;
  private final String mark;
  private final Runnable permission;
  private final CompletableFuture<Integer> exit = new CompletableFuture<>();

  /**
   * Adopts a process: only this object waits for its exit.
   *
   * @param mark its {@link LaunchMark}
   * @param permission tells the process to begin
   * @throws IllegalStateException there is no such process
   */
  public AdoptedProcess(long pid, String mark, Runnable permission) {
    this.handle =
        ProcessHandle.of(pid)
            .orElseThrow(() -> new IllegalStateException("no such process: pid=" + pid));
    this.mark = mark;
    this.permission = permission;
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
    permission.run();
  }

  String mark() {
    return mark;
  }
}
