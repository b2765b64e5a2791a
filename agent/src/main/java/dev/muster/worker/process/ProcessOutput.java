package dev.muster.worker.process;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * Copies what one process writes from its log files to the console, line by line. For one thread.
 *
 * <p>The process writes the files itself, so nothing can be lost or blocked by a slow console, and
 * the last lines before a crash are there.
 */
public final class ProcessOutput {
  private final Consumer<String> console;
  private final List<Tail> tails;

  /** The console gets each line without its end, and its exceptions are ignored. */
  public ProcessOutput(Path logs, Consumer<String> console) {
    this.console = console;
    this.tails = List.of(new Tail(stdout(logs)), new Tail(stderr(logs)));
  }

  static Path stdout(Path logs) {
    return logs.resolve("stdout.log");
  }

  static Path stderr(Path logs) {
    return logs.resolve("stderr.log");
  }

  /** Prints the lines that are new. */
  public void read() {
    tails.forEach(Tail::read);
  }

  /** The process has ended: prints what is left, and closes the files. */
  public void end() {
    tails.forEach(Tail::end);
  }

  /** One file that grows. */
  private final class Tail {
    private final Path file;
    private final Lines lines = new Lines();
    private final ByteBuffer buffer = ByteBuffer.allocate(64 * 1024);
    private FileChannel channel;

    Tail(Path file) {
      this.file = file;
    }

    void read() {
      try {
        if (channel == null) {
          channel = FileChannel.open(file, StandardOpenOption.READ);
        }
        while (channel.read(buffer.clear()) > 0) {
          print(lines.feed(buffer.flip()));
        }
      } catch (IOException e) {
        // not there yet, or the disk is in trouble: the process itself will say so
      }
    }

    void end() {
      read();
      print(lines.rest());
      try {
        if (channel != null) {
          channel.close();
        }
      } catch (IOException e) {
        // it was only read
      }
    }

    private void print(List<String> complete) {
      for (String line : complete) {
        try {
          console.accept(line);
        } catch (RuntimeException e) {
          // a broken console must not cost the worker
        }
      }
    }
  }

  /** Bytes to lines of bounded length; a longer one is cut and marked. */
  static final class Lines {
    static final int MAX_BYTES = 8 * 1024;

    private final byte[] line = new byte[MAX_BYTES];
    private int length;
    private boolean cut;

    List<String> feed(ByteBuffer bytes) {
      var complete = new ArrayList<String>();
      while (bytes.hasRemaining()) {
        byte b = bytes.get();
        if (b == '\n') {
          complete.add(take());
        } else if (length < MAX_BYTES) {
          line[length++] = b;
        } else {
          cut = true;
        }
      }
      return complete;
    }

    /** A last line without an end. */
    List<String> rest() {
      return length == 0 ? List.of() : List.of(take());
    }

    private String take() {
      int end = length > 0 && line[length - 1] == '\r' ? length - 1 : length;
      String text = new String(line, 0, end, StandardCharsets.UTF_8) + (cut ? "..." : "");
      length = 0;
      cut = false;
      return text;
    }
  }
}
