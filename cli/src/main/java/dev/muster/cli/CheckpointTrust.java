package dev.muster.cli;

import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.protocol.run.GitIgnore;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.Adoption;
import dev.muster.state.storage.CheckpointKey;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.util.Optional;

/** The key of a run's checkpoints, for commands that are no agent of the run. */
final class CheckpointTrust {
  private CheckpointTrust() {}

  /**
   * Signs the checkpoints of an unnamed run that an earlier release has stored. The mark that this
   * has happened is in the run folder, out of reach of users who can write only checkpoints.
   */
  static void upgrade(RunFolder folder) throws IOException {
    GitIgnore.all(folder.root());
    if (Files.notExists(folder.signed())) {
      adoption(folder).signUnsigned();
      RunFiles.writeText(folder.signed(), "");
    }
  }

  /** Returns the signer of an unnamed run's checkpoints, or of an agent folder's checkpoints. */
  static Adoption adoption(RunFolder folder) throws IOException {
    var place =
        Files.exists(folder.job()) ? CheckpointFolder.ofRun(folder) : "" + folder.checkpoints();
    return RendezvousStore.adoption(place, Secret.read(folder.secret()));
  }

  /**
   * Returns the key that must have signed the checkpoints, if the run signs and this host has it.
   */
  static Optional<CheckpointKey> keyOf(CheckpointFolder checkpoints) throws IOException {
    return secretOf(checkpoints).map(CheckpointKey::new);
  }

  /** Refuses a checkpoint with pickles that its run has not signed, if this host can tell. */
  static void requireSigned(CheckpointFolder folder, Manifest manifest) throws IOException {
    var objection = keyOf(folder).flatMap(key -> key.objection(manifest));
    if (objection.isPresent()) {
      throw UserError.failed(
          ("the files of step %d could run code, and %s; choose another step, or accept"
                      + " this one with")
                  .formatted(manifest.step(), objection.get())
              + " muster checkpoints sign");
    }
  }

  /** Returns the secret from which {@link #keyOf} derives the key. */
  static Optional<Secret> secretOf(CheckpointFolder checkpoints) throws IOException {
    var run = checkpoints.run().filter(folder -> Files.isReadable(folder.secret()));
    if (run.isPresent() && Files.exists(run.get().signed())) {
      return Optional.of(Secret.read(run.get().secret()));
    }
    try {
      var store = RendezvousStore.at(Storages.absolute(checkpoints.place()));
      var home = checkpoints.run().map(RunFolder::root).orElse(null);
      if (home != null) {
        store.recall(home);
      }
      if (store.isEmpty() || !store.signsCheckpoints()) {
        return Optional.empty();
      }
      return RunToken.known(store, home).map(token -> token.secretOfRun().orElseThrow());
    } catch (AccessDeniedException ofAnotherUser) {
      return Optional.empty();
    }
  }
}
