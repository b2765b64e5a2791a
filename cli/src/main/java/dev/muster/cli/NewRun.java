package dev.muster.cli;

import dev.muster.cli.process.RunsDirectory;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.host.DeletedRun;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Comparator;

/** Makes the folder of a new run: all of it, or nothing. */
final class NewRun {
  private NewRun() {}

  /**
   * @throws UserError it exists or cannot be written; nothing is left behind
   */
  static RunFolder create(Path root, JobFile job) {
    return create(root, job, Secret.random());
  }

  /**
   * The same, with a secret that its other masters have as well. An agent may have joined the run
   * on this host before: they share the folder.
   */
  static RunFolder create(Path root, JobFile job, Secret secret) {
    RunFolder folder;
    boolean shared = isOfAgent(root, secret);
    try {
      DeletedRun.removeSharedMemory(root);
      folder = shared ? RunFolder.complete(root) : RunFolder.create(root);
    } catch (DeletedRun.StillRunningException e) {
      throw UserError.usage(e.getMessage());
    } catch (FileAlreadyExistsException e) {
      throw UserError.usage(
          "run folder exists: folder="
              + root.toAbsolutePath()
              + "; choose another name, or continue that run with --resume");
    } catch (IOException e) {
      throw UserError.failed(
          "cannot create the run folder: folder=" + root.toAbsolutePath() + " cause=" + e);
    }
    try {
      if (!shared) {
        secret.write(folder.secret());
      }
      write(folder.job(), job.text());
      RunFiles.writeText(folder.signed(), "");
      RunsDirectory.standard().latest(folder);
      return folder;
    } catch (IOException e) {
      if (!shared) {
        delete(folder.root());
      }
      throw UserError.failed(
          "cannot write the run folder: folder=" + folder.root() + " cause=" + e);
    }
  }

  private static boolean isOfAgent(Path root, Secret secret) {
    try {
      var folder = new RunFolder(root);
      return folder.isOfAgent() && Secret.read(folder.secret()).equals(secret);
    } catch (IOException unreadable) {
      return false; // it is there, which is what the user hears
    }
  }

  /** Forces it to the disk: a full one is noticed now and not by the master. */
  private static void write(Path file, String text) throws IOException {
    try (var channel =
        FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
      var bytes = ByteBuffer.wrap(text.getBytes(StandardCharsets.UTF_8));
      while (bytes.hasRemaining()) {
        channel.write(bytes);
      }
      channel.force(true);
    }
  }

  private static void delete(Path folder) {
    try (var paths = Files.walk(folder)) {
      for (var path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.deleteIfExists(path);
      }
    } catch (IOException kept) {
      // the first error is the one to report
    }
  }
}
