package dev.muster.state.storage;

import static dev.muster.state.storage.CheckpointStorage.MANIFEST;

import dev.muster.state.storage.Verification.Depth;
import dev.muster.state.storage.Verification.Finding;
import dev.muster.state.storage.Verification.Kind;
import dev.muster.state.transfer.Transfer;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/** Compares one step's files with its manifest. One use, one thread. */
final class Verifier {
  private final CheckpointStorage storage;
  private final long step;
  private final Depth depth;
  private final List<Finding> findings = new ArrayList<>();
  private final Map<String, Long> sizes = new TreeMap<>();

  private Predicate<String> setAside;

  private Verifier(CheckpointStorage storage, long step, Depth depth) {
    this.storage = storage;
    this.step = step;
    this.depth = depth;
  }

  /**
   * @throws IOException the files cannot even be listed
   */
  static Verification verify(CheckpointStorage storage, long step, Depth depth) throws IOException {
    var verifier = new Verifier(storage, step, depth);
    verifier.run();
    return new Verification(step, verifier.findings);
  }

  /**
   * The sizes and headers of the shards, against a manifest that may not be stored yet.
   *
   * @throws IOException the files cannot even be listed
   */
  static Verification verify(CheckpointStorage storage, Manifest manifest) throws IOException {
    var verifier = new Verifier(storage, manifest.step(), Depth.SIZES);
    verifier.findSizes();
    verifier.shards(manifest);
    return new Verification(manifest.step(), verifier.findings);
  }

  private void findSizes() throws IOException {
    var files = storage.files(step);
    files.forEach(f -> sizes.put(f.file(), f.sizeBytes()));
    setAside = SetAside.holds(files);
  }

  private void run() throws IOException {
    findSizes();
    var manifest = manifest();
    if (manifest.isPresent()) {
      shards(manifest.get());
      foreign(manifest.get());
    }
  }

  private Optional<Manifest> manifest() {
    if (!sizes.containsKey(MANIFEST)) {
      add(Kind.MISSING, MANIFEST, "never committed or deleted");
      return Optional.empty();
    }
    try {
      return Optional.of(CheckpointReader.manifest(storage, step));
    } catch (IOException e) {
      findings.add(unreadable(MANIFEST, e));
      return Optional.empty();
    }
  }

  /** Each header takes three requests, and a checkpoint may have thousands. */
  private void shards(Manifest manifest) throws IOException {
    var found = new ConcurrentHashMap<String, Finding>();
    var transfers =
        manifest.shards().stream()
            .<Transfer>map(shard -> () -> header(shard).ifPresent(f -> found.put(f.file(), f)));
    storage.transfers().run(transfers.toList(), 0, () -> {});
    for (var shard : manifest.shards()) {
      if (found.containsKey(shard.file())) {
        findings.add(found.get(shard.file()));
      } else if (depth == Depth.BYTES) {
        bytes(manifest, shard);
      }
    }
  }

  private Optional<Finding> header(Manifest.Shard shard) {
    Long size = sizes.get(shard.file());
    if (size == null) {
      return Optional.of(missing(shard));
    }
    if (size != shard.sizeBytes()) {
      return sizeFinding(shard, size);
    }
    try (var file = storage.open(step, shard.file())) {
      requireHeader(shard, SafetensorsReader.header(file));
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(finding(shard, e));
    }
  }

  private static Finding missing(Manifest.Shard shard) {
    return new Finding(Kind.MISSING, shard.file(), "expectedBytes=" + shard.sizeBytes());
  }

  /** Returns nothing if the size is right. */
  static Optional<Finding> sizeFinding(Manifest.Shard shard, long size) {
    var kind = size < shard.sizeBytes() ? Kind.TRUNCATED : Kind.DAMAGED;
    var detail = "expectedBytes=" + shard.sizeBytes() + " actualBytes=" + size;
    return size == shard.sizeBytes()
        ? Optional.empty()
        : Optional.of(new Finding(kind, shard.file(), detail));
  }

  static Finding finding(Manifest.Shard shard, IOException e) {
    return e instanceof NoSuchFileException ? missing(shard) : unreadable(shard.file(), e);
  }

  static void requireHeader(Manifest.Shard shard, SafetensorsHeader header)
      throws DamagedCheckpointException {
    record Place(TensorSpec spec, long offset) {
      @Override
      public String toString() {
        return spec + "@" + offset;
      }
    }

    var expected = new HashMap<String, Place>();
    var actual = new HashMap<String, Place>();
    shard.tensors().forEach(t -> expected.put(t.name(), new Place(t.inFile(), t.offset())));
    for (var t : header.tensors()) {
      actual.put(t.spec().name(), new Place(t.spec(), header.dataStart() + t.offset()));
    }
    if (!expected.equals(actual)) {
      var different = new TreeSet<>(expected.keySet());
      different.addAll(actual.keySet());
      different.removeIf(name -> Objects.equals(actual.get(name), expected.get(name)));
      throw new DamagedCheckpointException(
          "header and manifest disagree: tensor="
              + different.first()
              + " expected="
              + expected.get(different.first())
              + " actual="
              + actual.get(different.first()));
    }
  }

  private void bytes(Manifest manifest, Manifest.Shard shard) {
    try {
      findings.addAll(new VerifiedReader(storage, manifest).verify(shard));
    } catch (IOException e) {
      findings.add(finding(shard, e));
    }
  }

  private void foreign(Manifest manifest) {
    var known = manifest.files();
    sizes.keySet().stream()
        .filter(name -> !known.contains(name) && !name.equals(MANIFEST))
        .filter(name -> !StorageNames.part(name)) // a crash at the end of the commit leaves some
        .filter(name -> !ofAnotherGroup(name, manifest.generation())) // likewise, or is at work
        .filter(name -> !StorageNames.temporaryOf(name, MANIFEST))
        .filter(name -> !StorageNames.mark(StorageNames.temporaryOf(name).orElse(name)))
        .filter(setAside.negate())
        .filter(name -> StorageNames.temporaryOf(name).flatMap(StorageNames::setAsideOf).isEmpty())
        .forEach(name -> add(Kind.FOREIGN, name, "not in the manifest"));
  }

  private static boolean ofAnotherGroup(String name, long generation) {
    var of = StorageNames.generationOf(name);
    return of.isPresent() && of.getAsLong() != generation;
  }

  private static Finding unreadable(String file, IOException e) {
    var kind = e instanceof DamagedCheckpointException ? Kind.DAMAGED : Kind.UNREADABLE;
    return new Finding(kind, file, String.valueOf(e.getMessage()));
  }

  private void add(Kind kind, String file, String detail) {
    findings.add(new Finding(kind, file, detail));
  }
}
