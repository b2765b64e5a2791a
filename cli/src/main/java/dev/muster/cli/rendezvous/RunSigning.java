package dev.muster.cli.rendezvous;

import dev.muster.cli.UserError;
import dev.muster.master.wiring.SignedRevision;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.StorageKey;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Signs the record of a run that has stopped, if a released version wrote it or the token has
 * changed. Fields that another token has encrypted are carried over only if that token is known.
 * The record's configuration and addresses are dropped, since the node that resumes the run brings
 * its own. The arguments of a reload are the only setting of the program that is carried over.
 */
public final class RunSigning {
  /** Six heartbeats in an object store, after which a newcomer declares a seat's holder dead. */
  private static final Duration SILENCE = Duration.ofSeconds(6);

  private final RendezvousStore unverified;
  private final RunRecord storedRecord;
  private final Revision revision;

  private final boolean predatesSignatures;
  private boolean isStopped;

  private RunSigning(
      RendezvousStore unverified,
      RunRecord storedRecord,
      Revision revision,
      boolean predatesSignatures) {
    this.predatesSignatures = predatesSignatures;
    this.unverified = unverified;
    this.storedRecord = storedRecord;
    this.revision = revision;
  }

  /**
   * Reads the record and the reload that would be signed, from a store without a key.
   *
   * @param tokens the tokens that may have encrypted the record, in addition to the one in the
   *     store
   */
  public static RunSigning of(RendezvousStore unverified, Token... tokens) throws IOException {
    var storedRecord =
        unverified
            .record()
            .orElseThrow(
                () -> UserError.usage("no named run has begun here: place=" + unverified.place()));
    if (Stream.of(
            storedRecord.name(),
            storedRecord.id(),
            storedRecord.job(),
            storedRecord.attempt(),
            storedRecord.round())
        .anyMatch(Objects::isNull)) {
      throw UserError.usage(
          "this is no record of a run; delete it: place=%s file=%s"
              .formatted(unverified.place(), RendezvousStore.recordFile(storedRecord.version())));
    }
    var content = unverified.newestFile().orElseThrow(() -> new IOException("the record vanished"));
    var file = unverified.kept(SignedRevision.FILE);
    var fields = RunJson.value(content, Map.class).keySet();
    for (var token : Stream.concat(Stream.of(tokens), storedToken(unverified).stream()).toList()) {
      var key = new StorageKey(token.founds().orElseThrow(), storedRecord.name());
      content = key.open(content);
      file = file.map(key::open);
    }
    var whole =
        StorageKey.isSealed(content) || !fields.contains("sealed")
            ? storedRecord
            : RunJson.value(content, RunRecord.class);
    var stored = file.isEmpty() ? Revision.NONE : RunJson.value(file.get(), Revision.class);
    return new RunSigning(
        unverified,
        whole,
        stored.number() > whole.revision().number() ? stored : whole.revision(),
        Stream.of("signature", "sealed", "revision").noneMatch(fields::contains));
  }

  private static Optional<Token> storedToken(RendezvousStore store) throws IOException {
    try {
      return store.token();
    } catch (AccessDeniedException exposed) {
      return Optional.empty();
    }
  }

  /** Returns the record as it was read. */
  public RunRecord record() {
    return storedRecord;
  }

  /** Returns the reload with which the run would resume. */
  public Revision revision() {
    return revision;
  }

  /** Returns whether the record claims to be of a run with this token. */
  public boolean isOf(Token token) {
    return authority(token).equals(storedRecord.attempt().authority());
  }

  /**
   * Returns whether the record needs no confirmation: its writer could read the token anyway, or
   * the run has never had a token that outlives its host, and no reload.
   *
   * @param shared false if only this host has the token
   */
  public boolean isHarmless(Token token, boolean shared) throws IOException {
    return shared
        ? isOf(token) && unverified.isPrivate(storedRecord)
        : !storedRecord.attempt().joinable() && revision.number() == 0;
  }

  /**
   * Signs the checkpoints of a run from before records were signed. Its record must be as private
   * as its token, because nothing else shows that no stranger has removed the signatures.
   */
  public void adoptCheckpoints(Token token) throws IOException, InterruptedException {
    if (predatesSignatures && isHarmless(token, true)) {
      requireStopped();
      unverified.signed(token.founds().orElseThrow(), storedRecord.name()).adoptUnsigned();
    }
  }

  /**
   * Signs the record that was read, unless the run has an authentic record. Several nodes may do so
   * at once.
   *
   * @return whether the run lacked an authentic record
   * @throws UserError if the run is running
   */
  public boolean sign(Token token) throws IOException, InterruptedException {
    var signed = unverified.signed(token.founds().orElseThrow(), storedRecord.name());
    if (signed.record().isPresent()) {
      return false;
    }
    requireStopped();
    var attempt =
        new Attempt(
            storedRecord.attempt().launch(),
            authority(token),
            "",
            storedRecord.attempt().workers(),
            storedRecord.attempt().joinable());
    long number = storedRecord.round().number();
    var vacant = new Round(number, 1, Map.of(), "the record is signed", number);
    if (signed.propose(
        storedRecord
            .next(attempt, vacant, storedRecord.outcome())
            .revised(revision)
            .after(storedRecord.version()))) {
      if (revision.number() > 0) {
        signed.revision(storedRecord).write(revision);
      }
      // Earlier records may have arguments in clear. Without them, a paused node with a former
      // token also ends, and does not take the new record for a forgery.
      signed.discardBefore(storedRecord.version() + 1);
    }
    if (signed.record().isEmpty()) {
      throw running();
    }
    return true;
  }

  /** Judges by heartbeats alone, because a probe would connect to an unverified address. */
  public void requireStopped() throws IOException, InterruptedException {
    var before = unverified.masters(storedRecord.round());
    if (storedRecord.outcome() == null && !before.isEmpty() && !isStopped) {
      Thread.sleep(SILENCE);
      if (!before.containsAll(unverified.masters(storedRecord.round()))) {
        throw running();
      }
      isStopped = true;
    }
  }

  private UserError running() {
    return UserError.usage(
        "the run %s is already running, with another token or an earlier version of Muster;"
                .formatted(storedRecord.name())
            + " stop it first: place="
            + unverified.place());
  }

  private static String authority(Token token) {
    return HexFormat.of().formatHex(token.authority());
  }
}
