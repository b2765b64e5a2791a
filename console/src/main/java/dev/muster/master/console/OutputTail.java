package dev.muster.master.console;

import dev.muster.master.page.PlainText;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** The end of a worker's output. */
record OutputTail(RunFolder folder) {
  private static final int BYTES_MAX = 1 << 16;
  private static final int LAST_BYTES = 3000; // of each log, embedded in a page
  private static final String KEY = "worker=";

  /** Returns the end of both logs for a query {@code worker=NODE/NUMBER}. */
  String of(String query, WorkerLogReader elsewhere) throws IOException {
    var named = worker(query);
    if (named.isEmpty()) {
      return "no such worker";
    }
    var worker = named.get();
    var logs = folder.logs(worker);
    if (!logs.toAbsolutePath().normalize().startsWith(folder.logs()) || !Files.isDirectory(logs)) {
      try {
        return titled("stdout.log", elsewhere.read(worker, false, -BYTES_MAX), false)
            + titled("stderr.log", elsewhere.read(worker, true, -BYTES_MAX), false);
      } catch (IOException unreachable) {
        return "no output of " + worker + ": " + unreachable.getMessage();
      }
    }
    return end(logs.resolve("stdout.log"), BYTES_MAX) + end(logs.resolve("stderr.log"), BYTES_MAX);
  }

  /** Returns a worker's last lines; empty if it wrote none, or ran on another host. */
  String lastOf(String worker) {
    try {
      var logs = folder.logs(WorkerId.parse(worker));
      return last(logs.resolve("stdout.log")) + last(logs.resolve("stderr.log"));
    } catch (IOException | IllegalArgumentException none) {
      return "";
    }
  }

  private static String last(Path file) throws IOException {
    return Files.exists(file) && Files.size(file) > 0 ? end(file, LAST_BYTES) : "";
  }

  /** Returns the worker that the query names, if any. */
  static Optional<WorkerId> worker(String query) {
    try {
      return query.startsWith(KEY)
          ? Optional.of(
              WorkerId.parse(
                  URLDecoder.decode(query.substring(KEY.length()), StandardCharsets.UTF_8)))
          : Optional.empty();
    } catch (IllegalArgumentException none) {
      return Optional.empty();
    }
  }

  private static String end(Path file, int bytesMax) throws IOException {
    if (!Files.exists(file)) {
      return "";
    }
    try (var in = new RandomAccessFile(file.toFile(), "r")) {
      long from = Math.max(0, in.length() - bytesMax);
      var bytes = new byte[(int) (in.length() - from)];
      in.seek(from);
      in.readFully(bytes);
      return titled("" + file.getFileName(), bytes, from > 0);
    }
  }

  private static String titled(String name, byte[] bytes, boolean beginsMidLine) {
    var text = new String(bytes, StandardCharsets.UTF_8);
    var lines = beginsMidLine ? text.substring(text.indexOf('\n') + 1) : text;
    return "—— " + name + "\n" + PlainText.printed(lines) + "\n";
  }
}
