package dev.muster.cli.launchers;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.util.stream.Collectors.joining;

import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.UUID;

/**
 * Writes scripts that have the names of launchers and start {@code muster run} instead. A shim
 * replaces itself with Muster, so its caller gets Muster's exit code and Muster gets its signals.
 */
public final class Shims {
  /** The file that marks a folder of shims. */
  static final String MARK = ".muster-shims";

  private static final List<String> LAUNCHERS = List.of("torchrun", "accelerate", "deepspeed");

  private static final String SCRIPT =
      """
      #!/bin/sh
      # Written by muster shims. Starts the ranks with Muster instead of the launcher of this name.

      # Without shims on its PATH, a rank that calls a launcher gets the real one.
      muster_rest=$PATH: muster_path=
      while [ -n "$muster_rest" ]; do
        [ -e "${muster_rest%%%%:*}/%s" ] || muster_path=$muster_path:${muster_rest%%%%:*}
        muster_rest=${muster_rest#*:}
      done
      PATH=${muster_path#:}

      muster_launcher=${0##*/}
      case "$muster_launcher ${1:-} ${2:-}" in
      "accelerate launch -h" | "accelerate launch --help") exec accelerate "$@" ;;
      "accelerate launch "*) ;;
      "accelerate "*) exec accelerate "$@" ;;
      esac
      %sexec %s -- "$muster_launcher" "$@"
      """;

  private Shims() {}

  /**
   * Writes the shims and returns their folder. Equal shims share a folder, others never do.
   *
   * @param run the muster command, the word "run" and Muster's own flags
   * @param interpreter the Python that Muster's wheel is installed in, or null
   */
  public static Path write(Path parent, List<String> run, String interpreter) throws IOException {
    var script =
        SCRIPT.formatted(
            MARK,
            interpreter == null
                ? ""
                : "export MUSTER_INTERPRETER=" + ShellLine.quoted(interpreter) + "\n",
            run.stream().map(ShellLine::quoted).collect(joining(" ")));
    var name = UUID.nameUUIDFromBytes(script.getBytes(StandardCharsets.UTF_8)).toString();
    var folder = Files.createDirectories(parent.resolve(name));
    Files.writeString(folder.resolve(MARK), "");
    for (var launcher : LAUNCHERS) {
      if (!Files.isExecutable(folder.resolve(launcher))) { // hosts may share the folder
        var draft = Files.writeString(Files.createTempFile(folder, ".", ".new"), script);
        Files.setPosixFilePermissions(draft, PosixFilePermissions.fromString("rwxr-xr-x"));
        Files.move(draft, folder.resolve(launcher), ATOMIC_MOVE);
      }
    }
    return folder;
  }
}
