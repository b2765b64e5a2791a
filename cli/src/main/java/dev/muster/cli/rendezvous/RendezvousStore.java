package dev.muster.cli.rendezvous;

import static dev.muster.state.storage.VersionedFiles.RECORD;
import static dev.muster.state.storage.VersionedFiles.file;
import static dev.muster.state.storage.VersionedFiles.versions;

import com.fasterxml.jackson.core.JacksonException;
import dev.muster.cli.FilePrivacy;
import dev.muster.master.wiring.SignedRevision;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.StorageKey;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.Adoption;
import dev.muster.state.storage.CheckpointKey;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The files of a named run in the hidden folder beside its checkpoints. Any thread.
 *
 * <pre>
 * record/VERSION.json     the {@link RunRecord}; the highest version counts
 * nodes/ROUND/NODE.json   each node's {@link Announcement}
 * names/NODE/VERSION.json the process that uses a node's name; the highest version counts
 * token                   only in a folder, and only without MUSTER_TOKEN
 * keys/                   only in an object store without MUSTER_TOKEN: {@link BucketToken}
 * result.json, events.jsonl, report.html   of the attempt that ended last
 * began                   with --resume-args: when the run began, in epoch milliseconds
 * revision.json           the last reload, as a {@link SignedRevision}
 * changes/                what the user has changed, as a {@code ChangeLog}
 * origin                  with --from: the step, and the checkpoint that was copied
 * claims/                 while a {@link SoleNode} copies a checkpoint or rewinds the run
 * </pre>
 *
 * <p>A store with a key signs records, announcements and names, and ignores those that it cannot
 * verify. Data that a store without a key reads may be shown, but must not be acted on.
 *
 * <p>An authentic record that is not a {@link SealedRecord} shows that an earlier release wrote the
 * checkpoints, without signatures. They are signed before the first sealed record is written, and
 * the earlier records are deleted after it.
 */
public final class RendezvousStore {
  private static final String NAMES = "names";
  private static final String TOKEN = "token";
  private static final String JSON = ".json";

  /** Older versions are deleted, so that a listing stays one small request. */
  private static final int VERSIONS_KEPT = 50;

  private final String place;
  private final SmallFiles files;
  private final StorageKey key; // null: nothing is verified, and no record can be written
  private final Secret ofRun; // null without a key
  private Token offered; // null unless the run keeps its token here
  private boolean hasSigned; // this host knows that the run has signed its checkpoints before
  private volatile boolean isOfEarlierRelease; // true of the authentic record that was read last

  /** Uses these files, which belong to that place. */
  public RendezvousStore(String place, SmallFiles files) {
    this(place, files, null, null);
  }

  private RendezvousStore(String place, SmallFiles files, StorageKey key, Secret ofRun) {
    this.key = key;
    this.ofRun = ofRun;
    this.place = place;
    this.files = files;
  }

  /** Opens the files below a checkpoint folder or URI, without reading any. */
  public static RendezvousStore at(String place) throws IOException {
    return new RendezvousStore(place, Storages.smallFiles(place));
  }

  /** Returns the same files as the run of this name and authority signs and verifies them. */
  public RendezvousStore signed(Secret authority, String run) {
    var signed =
        new RendezvousStore(
            place, files, new StorageKey(authority, run), Token.secretOfRun(authority));
    signed.offered = offered;
    signed.hasSigned = hasSigned;
    return signed;
  }

  /**
   * Looks for this host's note that the run signs its checkpoints. With that note, a record of an
   * earlier release that is put back gets no checkpoint signed.
   *
   * @param home {@code runs/NAME}
   */
  public void recall(Path home) throws IOException {
    var note = new RunFolder(home).signed();
    hasSigned = Files.exists(note) && Files.readString(note).equals(place);
  }

  /** Returns a signer of the checkpoints in a place, which prints what it signs. */
  public static Adoption adoption(String place, Secret ofRun) throws IOException {
    return new Adoption(
        Storages.open(place),
        new CheckpointKey(ofRun),
        line -> System.err.println("muster: " + line));
  }

  /** Signs the checkpoints of an earlier release, unless this host knows that there are none. */
  void adoptUnsigned() throws IOException {
    if (!hasSigned) {
      adoption(place, ofRun).signUnsigned();
    }
  }

  /** Returns whether the run signs its checkpoints, by this host's note or the newest record. */
  public boolean signsCheckpoints() throws IOException {
    return hasSigned || newestFile().filter(StorageKey::isSealed).isPresent();
  }

  /** Returns the content of the record with the highest version, which is not verified. */
  Optional<byte[]> newestFile() throws IOException {
    var versions = versions(files, RECORD);
    return versions.isEmpty() ? Optional.empty() : files.read(file(RECORD, versions.getFirst()));
  }

  /** Returns the copies of a single node's token, which only an object store has. */
  public BucketToken bucketToken() {
    return new BucketToken(files);
  }

  /** Returns whether there is no record here, authentic or not. */
  public boolean isEmpty() throws IOException {
    return versions(files, RECORD).isEmpty();
  }

  /** Returns the checkpoint folder or URI. */
  public String place() {
    return place;
  }

  /** Returns the run's record, or nothing if no named run has begun here. */
  public Optional<RunRecord> record() throws IOException {
    return Optional.ofNullable(records(null).authentic());
  }

  /**
   * The records in the storage.
   *
   * @param authentic the newest authentic record; null if there is none
   * @param versions the versions of all records, highest first
   */
  record Records(RunRecord authentic, List<Long> versions) {
    boolean endInForgery() {
      return !versions.isEmpty()
          && (authentic == null || authentic.version() < versions.getFirst());
    }
  }

  /**
   * Reads the record only if it is newer than a known one. Listing comes first because an NFS
   * client remembers that a file was absent until it opens the file's folder again.
   */
  Records records(RunRecord known) throws IOException {
    var versions = versions(files, RECORD);
    if (known != null && versions.indexOf(known.version()) == 0) {
      return new Records(known, versions);
    }
    for (long version : versions) {
      var path = file(RECORD, version);
      var content = files.read(path).orElse(null);
      if (content == null) {
        if (versions(files, RECORD).equals(versions)) {
          throw new IOException("the run's record vanished while it was read");
        }
        return records(known); // Another node has replaced the records of an earlier release.
      }
      if (accepts(path, content)) {
        isOfEarlierRelease = key != null && !StorageKey.isSealed(content);
        var whole = key == null ? content : key.open(content);
        return new Records(RunJson.value(whole, RunRecord.class), versions);
      }
    }
    return new Records(null, versions);
  }

  void discard(long version) throws IOException {
    files.delete(file(RECORD, version));
  }

  /** Deletes the records before a version. */
  void discardBefore(long kept) throws IOException {
    for (long version : versions(files, RECORD)) {
      if (version < kept) {
        discard(version);
      }
    }
  }

  /** Returns the path of a record below the place. */
  static String recordFile(long version) {
    return SmallFiles.FOLDER + "/" + file(RECORD, version);
  }

  SignedRevision revision(RunRecord of) {
    return new SignedRevision(files, key, of.id());
  }

  /** The record lacks a reload if all nodes were lost soon after it. */
  Revision newestRevision(RunRecord of) throws IOException {
    var stored = revision(of).read();
    return stored.filter(each -> each.number() > of.revision().number()).orElse(of.revision());
  }

  /** Writes the next version unless it exists. Only a later read tells whether it counts. */
  boolean propose(RunRecord next) throws IOException {
    boolean upgrades = isOfEarlierRelease;
    if (upgrades) {
      adoptUnsigned();
    }
    var sealed = SealedRecord.encode(key, file(RECORD, next.version()), next);
    boolean created = create(RECORD, next.version(), sealed);
    if (created && upgrades) {
      isOfEarlierRelease = false;
      discardBefore(next.version());
      revision(next).seal();
    }
    if (created && next.outcome() != null) {
      forgetNodes(next.round().number());
    }
    return created;
  }

  private void forgetNodes(long beforeRound) throws IOException {
    for (var round : files.list("nodes")) {
      if (round.matches("[0-9]{1,18}") && Long.parseLong(round) < beforeRound) {
        for (var node : files.list("nodes/" + round)) {
          files.delete("nodes/" + round + "/" + node);
        }
      }
    }
  }

  /** Returns the token of a run in a folder that was started without {@code MUSTER_TOKEN}. */
  public Optional<Token> token() throws IOException {
    var text = files.read(TOKEN).map(bytes -> new String(bytes, StandardCharsets.UTF_8));
    var exposure = text.isEmpty() ? Optional.<String>empty() : exposure(TOKEN);
    if (exposure.isPresent()) {
      throw new AccessDeniedException(
          null,
          null,
          "the token in the storage is not used, because "
              + exposure.get()
              + "; set MUSTER_TOKEN on all nodes to the output of muster token, which a mount with"
              + " fixed modes always needs; or chmod 600 it if it is yours and no other user can"
              + " have read it");
    }
    try {
      return text.map(Token::parse);
    } catch (IllegalArgumentException damaged) {
      throw new IOException(
          "the file %s/%s/%s holds no token; delete it".formatted(place, SmallFiles.FOLDER, TOKEN));
    }
  }

  /** Returns why other users may have read or written one of the files. */
  private Optional<String> exposure(String path) throws IOException {
    return Storages.remote(place)
        ? Optional.of("an object store has no private files")
        : FilePrivacy.here().exposure(Path.of(place, SmallFiles.FOLDER, path));
  }

  /** Returns whether only the owner of the stored token can have written the run's files. */
  boolean isPrivate(RunRecord newest) throws IOException {
    return offered != null
        && exposure("").isEmpty()
        && exposure(RECORD).isEmpty()
        && exposure(file(RECORD, newest.version())).isEmpty()
        && (kept(SignedRevision.FILE).isEmpty() || exposure(SignedRevision.FILE).isEmpty());
  }

  /** Stores this token unless there is one, and returns the one that is stored. */
  public Token offer(Token token) throws IOException {
    boolean created = token().isEmpty() && createToken(token);
    try {
      offered =
          token().orElseThrow(() -> new IOException("the run's token vanished from " + place));
      return offered;
    } catch (AccessDeniedException exposed) {
      if (created) {
        files.delete(TOKEN);
      }
      throw exposed;
    }
  }

  /** Writes a deleted token again, without which no later node could verify the record. */
  void restoreToken() throws IOException {
    if (offered != null) {
      createToken(offered);
    }
  }

  private boolean createToken(Token token) throws IOException {
    return files.create(TOKEN, (token.text() + "\n").getBytes(StandardCharsets.UTF_8));
  }

  /** Returns the announcements of all nodes that have taken part in a round, alive or not. */
  public List<Announcement> nodes(Round round) throws IOException {
    return nodes(round.number());
  }

  List<Announcement> nodes(long round) throws IOException {
    return announcements(round, "");
  }

  /** Returns the announcements of a round without this node's own, which need not be read. */
  List<Announcement> otherNodes(long round, NodeAddress own) throws IOException {
    return announcements(round, announcementFile(round, own));
  }

  private List<Announcement> announcements(long round, String except) throws IOException {
    var folder = "nodes/" + round;
    var paths = new ArrayList<String>();
    files.list(folder).forEach(name -> paths.add(folder + "/" + name));
    paths.remove(except);
    try {
      return Concurrently.map(paths, this::announcement).stream()
          .flatMap(Optional::stream)
          .toList();
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  /** Returns the names of the announcements' files, without reading any. */
  Set<String> announced(long round) throws IOException {
    return Set.copyOf(files.list("nodes/" + round));
  }

  /** Returns the announcements of a round's seat holders, alive or not, longest seated first. */
  public List<Announcement> masters(Round round) throws IOException {
    var all = new ArrayList<Announcement>();
    files.list("nodes/" + round.number()); // see records(RunRecord)
    for (var holder : round.holders().values()) {
      announcement(round.number(), holder).ifPresent(all::add);
    }
    return all;
  }

  Optional<Announcement> announcement(long round, NodeAddress node) throws IOException {
    try {
      return announcement(announcementFile(round, node)).filter(found -> found.node().equals(node));
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  /** A heartbeat is not forced to the disk, so a host that loses power may leave an empty file. */
  private Optional<Announcement> announcement(String path) {
    try {
      return read(path, Announcement.class);
    } catch (JacksonException damaged) {
      return Optional.empty();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  void announce(long round, Announcement own) throws IOException {
    var path = announcementFile(round, own.node());
    files.write(path, key.sign(path, RunJson.bytes(own)));
  }

  private static String announcementFile(long round, NodeAddress node) {
    return "nodes/" + round + "/" + node.name() + JSON;
  }

  /** The process that took a node's name last; version 0 and null if none has. */
  record NameClaim(long version, NodeAddress node) {}

  NameClaim claimOf(String name) throws IOException {
    long version = versions(files, NAMES + "/" + name).stream().findFirst().orElse(0L);
    return new NameClaim(
        version, read(file(NAMES + "/" + name, version), NodeAddress.class).orElse(null));
  }

  /** Returns the process that has had each node's name last. */
  public List<NodeAddress> everyNode() throws IOException {
    var nodes = new ArrayList<NodeAddress>();
    for (var name : files.list(NAMES)) {
      Optional.ofNullable(claimOf(name).node()).ifPresent(nodes::add);
    }
    return nodes;
  }

  /** Takes a name from the process that had it; false if another process was faster. */
  boolean claim(NameClaim former, NodeAddress node) throws IOException {
    var folder = NAMES + "/" + node.name();
    long version = former.version() + 1;
    return create(folder, version, key.sign(file(folder, version), RunJson.bytes(node)));
  }

  /** Returns how many different nodes have ever come to this place. */
  int namesSeen() throws IOException {
    return files.list(NAMES).size();
  }

  /** Keeps a file of the run's end, such as {@code result.json}, for when all nodes are gone. */
  public void keep(String name, byte[] content) throws IOException {
    files.write(name, content);
  }

  /** Returns a file that {@link #keep} stored. */
  public Optional<byte[]> kept(String name) throws IOException {
    return files.read(name);
  }

  private boolean create(String folder, long version, byte[] content) throws IOException {
    boolean created = files.create(file(folder, version), content);
    if (created && version > VERSIONS_KEPT) {
      files.delete(file(folder, version - VERSIONS_KEPT));
    }
    return created;
  }

  private boolean accepts(String path, byte[] content) {
    return key == null || key.verifies(path, content);
  }

  private <T> Optional<T> read(String path, Class<T> type) throws IOException {
    var bytes = files.read(path).filter(content -> accepts(path, content));
    return bytes.isEmpty() ? Optional.empty() : Optional.of(RunJson.value(bytes.get(), type));
  }
}
