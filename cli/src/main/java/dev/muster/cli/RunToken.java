package dev.muster.cli;

import dev.muster.cli.rendezvous.JobIdentity;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunRecord;
import dev.muster.cli.rendezvous.RunSigning;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.tls.Token;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The token of a named run, which authenticates its nodes and signs its files in the storage.
 *
 * @param shared false if only this host has it
 */
record RunToken(Token token, boolean shared) {
  private static final AtomicBoolean WARNED = new AtomicBoolean();

  /**
   * Finds the token, or creates it. An object store gets only an encrypted copy.
   *
   * @param home {@code runs/NAME}; null if a token of this host alone will not do
   */
  static RunToken of(RendezvousStore store, Path home) throws IOException {
    var found = find(store, home, keeper -> keeper.offer(Token.founding()));
    if (!found.shared) {
      store.bucketToken().keep(found.token);
    }
    return found;
  }

  /** Finds the token as {@link #of} does, but does not store a newly created one. */
  static RunToken peek(RendezvousStore store, Path home) throws IOException {
    return find(
        store,
        home,
        keeper -> keeper.token().isEmpty() ? Token.founding() : keeper.offer(Token.founding()));
  }

  /**
   * Returns the token that the store's record names, if this host has it or can decrypt it.
   *
   * @param home {@code runs/NAME}; null if it is not known
   */
  static Optional<Token> known(RendezvousStore store, Path home) throws IOException {
    var record = RunSigning.of(store);
    var found = new ArrayList<Token>();
    Optional.ofNullable(Tokens.given())
        .filter(given -> given.founds().isPresent())
        .ifPresent(found::add);
    if (!Storages.remote(store.place())) {
      store.token().ifPresent(found::add);
    } else if (home != null) {
      RendezvousStore.at(home.toString()).token().ifPresent(found::add);
    }
    var own = found.stream().filter(record::isOf).findFirst();
    return own.isPresent() ? own : store.bucketToken().of(record.record());
  }

  private interface Source {
    Token from(RendezvousStore keeper) throws IOException;
  }

  private static RunToken find(RendezvousStore store, Path home, Source source) throws IOException {
    var given = Tokens.given();
    if (given != null && given.secretOfRun().isEmpty()) {
      throw UserError.usage(
          "MUSTER_TOKEN is for joining an existing run, but any node of a named run may become its"
              + " master; create a token with muster token");
    }
    if (given != null && !keepsOwn(store, home, given)) {
      return new RunToken(given, true);
    }
    if (!Storages.remote(store.place())) {
      return new RunToken(source.from(store), true);
    }
    if (home == null) {
      throw UserError.usage(
          "the nodes have no token to authenticate each other, and Muster stores none in an object"
              + " store: create one with muster token, and set MUSTER_TOKEN to it (or to a file"
              + " that contains it) on every node");
    }
    // The token is kept, because an agent discards snapshots that were made under another token.
    var known = store.isEmpty() ? Optional.<Token>empty() : known(store, home);
    return new RunToken(
        known.isPresent() ? known.get() : source.from(RendezvousStore.at(home.toString())), false);
  }

  /** Released versions ignore a file name without a path. Their runs resume with the same line. */
  private static boolean keepsOwn(RendezvousStore store, Path home, Token given)
      throws IOException {
    if (!Tokens.isFileName() || store.isEmpty() || RunSigning.of(store).isOf(given)) {
      return false;
    }
    boolean hasOwn =
        Storages.remote(store.place())
            ? home != null && RendezvousStore.at(home.toString()).token().isPresent()
            : store.token().isPresent();
    if (hasOwn && !WARNED.getAndSet(true)) {
      System.err.println(
          "muster: MUSTER_TOKEN is not used, because the run began with a token of its own; to"
              + " replace that, stop the run, give the file as a path such as ./NAME, and run "
              + ShellLine.muster("checkpoints", "sign", store.place()));
    }
    return hasOwn;
  }

  RendezvousStore signing(RendezvousStore store, String run) {
    return store.signed(token.founds().orElseThrow(), run);
  }

  /**
   * Returns the newest authentic record of a store that is not empty.
   *
   * @throws UserError if there is none, and the user has to vouch for the stored files
   */
  Optional<RunRecord> record(RendezvousStore store, String run)
      throws IOException, InterruptedException {
    var signed = signing(store, run);
    var authentic = signed.record();
    if (authentic.isPresent()) {
      return authentic;
    }
    var unsigned = harmless(store, run);
    unsigned.adoptCheckpoints(token);
    unsigned.sign(token);
    return signed.record();
  }

  /** Returns the record as {@link #record} does, but signs nothing. */
  RunRecord peekRecord(RendezvousStore store, String run) throws IOException {
    var authentic = signing(store, run).record();
    return authentic.isPresent() ? authentic.get() : harmless(store, run).record();
  }

  private RunSigning harmless(RendezvousStore store, String run) throws IOException {
    var unsigned = RunSigning.of(store, token);
    var otherName = JobIdentity.refusal(unsigned.record(), run, unsigned.record().job());
    if (otherName.isPresent()) {
      throw UserError.usage(otherName.get());
    }
    if (!unsigned.isHarmless(token, shared)) {
      var cause =
          unsigned.isOf(token)
              ? "the run's record has no valid signature, so an earlier version of Muster wrote it"
                  + " or it was changed. To check and accept it"
              : "this node's token is not that of the run; set the same MUSTER_TOKEN on all nodes,"
                  + " or on none. To give a stopped run another token";
      throw UserError.usage(
          "nothing was started: %s, run %s"
              .formatted(cause, ShellLine.muster("checkpoints", "sign", store.place())));
    }
    if (!shared && hasForeignPickles(store, unsigned.record())) {
      throw UserError.usage(
          "nothing was started: this host lacks the token that has signed the run's checkpoints,"
              + " which could run code; they are kept. If you trust them, create a token with"
              + " muster token, set MUSTER_TOKEN to it for all later starts, and run "
              + ShellLine.muster("checkpoints", "sign", store.place()));
    }
    return unsigned;
  }

  /** Spares the user a start whose ranks would refuse every checkpoint. */
  private boolean hasForeignPickles(RendezvousStore store, RunRecord record) throws IOException {
    var secret = token.secretOfRun().orElseThrow();
    return !"managed".equals(record.job().get("mode"))
        && !RendezvousStore.adoption(store.place(), secret).foreignSteps().isEmpty();
  }
}
