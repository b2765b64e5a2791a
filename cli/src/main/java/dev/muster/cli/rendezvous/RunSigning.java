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
 * changed. What another token has encrypted is carried over only if that token is known. The
 * configuration and the addresses in it are dropped, since the node that resumes the run brings its
 * own. Of what chooses a program, only the arguments of a reload are carried over.
 */
public final class RunSigning {
  /** Six heartbeats in an object store, after which a newcomer takes a holder for gone. */
  private static final Duration SILENCE = Duration.ofSeconds(6);

  private final RendezvousStore unverified;
  private final RunRecord found;
  private final Revision revision;

  private final boolean predatesSignatures;
  private boolean isStopped;

  private RunSigning(
      RendezvousStore unverified, RunRecord found, Revision revision, boolean predatesSignatures) {
    this.predatesSignatures = predatesSignatures;
    this.unverified = unverified;
    this.found = found;
    this.revision = revision;
  }

  /**
   * Reads what would be signed from a store without a key.
   *
   * @param tokens those that may have encrypted it, in addition to the one in the store
   */
  public static RunSigning of(RendezvousStore unverified, Token... tokens) throws IOException {
    var found =
        unverified
            .record()
            .orElseThrow(
                () -> UserError.usage("no named run has begun here: place=" + unverified.place()));
    if (Stream.of(found.name(), found.id(), found.job(), found.attempt(), found.round())
        .anyMatch(Objects::isNull)) {
      throw UserError.usage(
          "this is no record of a run; delete it: place=%s file=%s"
              .formatted(unverified.place(), RendezvousStore.recordFile(found.version())));
    }
    var content = unverified.newestFile().orElseThrow(() -> new IOException("the record vanished"));
    var file = unverified.kept(SignedRevision.FILE);
    var fields = RunJson.value(content, Map.class).keySet();
    for (var token : Stream.concat(Stream.of(tokens), storedToken(unverified).stream()).toList()) {
      var key = new StorageKey(token.founds().orElseThrow(), found.name());
      content = key.open(content);
      file = file.map(key::open);
    }
    var whole =
        StorageKey.isSealed(content) || !fields.contains("sealed")
            ? found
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

  /** Returns the record as it was found. */
  public RunRecord record() {
    return found;
  }

  /** Returns the reload with which the run would resume. */
  public Revision revision() {
    return revision;
  }

  /** Returns whether the record claims to be of a run with this token. */
  public boolean isOf(Token token) {
    return authority(token).equals(found.attempt().authority());
  }

  /**
   * Returns whether the record needs no confirmation: its writer could read the token anyway, or
   * the run has never had a token that outlives its host, and no reload.
   *
   * @param shared false if only this host has the token
   */
  public boolean isHarmless(Token token, boolean shared) throws IOException {
    return shared
        ? isOf(token) && unverified.isPrivate(found)
        : !found.attempt().joinable() && revision.number() == 0;
  }

  /**
   * Signs the checkpoints of a run from before records were signed. Its record must be as private
   * as its token, because nothing else shows that no stranger has removed the signatures.
   */
  public void adoptCheckpoints(Token token) throws IOException, InterruptedException {
    if (predatesSignatures && isHarmless(token, true)) {
      requireStopped();
      unverified.signed(token.founds().orElseThrow(), found.name()).adoptUnsigned();
    }
  }

  /**
   * Signs what was read, unless the run has an authentic record. Several nodes may do so at once.
   *
   * @return whether it had none
   * @throws UserError if the run is running
   */
  public boolean sign(Token token) throws IOException, InterruptedException {
    var signed = unverified.signed(token.founds().orElseThrow(), found.name());
    if (signed.record().isPresent()) {
      return false;
    }
    requireStopped();
    var attempt =
        new Attempt(
            found.attempt().launch(),
            authority(token),
            "",
            found.attempt().workers(),
            found.attempt().joinable());
    long number = found.round().number();
    var vacant = new Round(number, 1, Map.of(), "the record is signed", number);
    if (signed.propose(
        found.next(attempt, vacant, found.outcome()).revised(revision).after(found.version()))) {
      if (revision.number() > 0) {
        signed.revision(found).write(revision);
      }
      // They may have arguments in clear. A paused node with a former token also ends then, and
      // does not take the new record for a forgery.
      signed.discardBefore(found.version() + 1);
    }
    if (signed.record().isEmpty()) {
      throw running();
    }
    return true;
  }

  /** Goes by heartbeats alone, because a probe would connect to an unverified address. */
  public void requireStopped() throws IOException, InterruptedException {
    var before = unverified.masters(found.round());
    if (found.outcome() == null && !before.isEmpty() && !isStopped) {
      Thread.sleep(SILENCE);
      if (!before.containsAll(unverified.masters(found.round()))) {
        throw running();
      }
      isStopped = true;
    }
  }

  private UserError running() {
    return UserError.usage(
        "the run %s is already running, with another token or an earlier version of Muster;"
                .formatted(found.name())
            + " stop it first: place="
            + unverified.place());
  }

  private static String authority(Token token) {
    return HexFormat.of().formatHex(token.authority());
  }
}
