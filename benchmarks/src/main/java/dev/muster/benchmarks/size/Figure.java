package dev.muster.benchmarks.size;

/** What is measured. Both hosts work at the same time, each on its share of the state. */
enum Figure {
  MEMORY_COPY("memory copy", Unit.SECONDS),
  FRESH_MEMORY("copy into fresh memory", Unit.SECONDS),
  LINK("link", Unit.SECONDS),
  DISK_WRITE("disk write", Unit.SECONDS),
  DISK_READ("disk read", Unit.SECONDS),
  /** Scaled to a share from the rate of a shorter transfer. */
  CONNECTION("one connection", Unit.SECONDS),
  DCP_STAGE("DCP staging", Unit.SECONDS),
  DCP_SAVE("DCP save", Unit.SECONDS),
  DCP_LOAD("DCP load", Unit.SECONDS),
  /** The longest of the snapshots that may have had to allocate a buffer. */
  FIRST_SNAPSHOT("first snapshots", Unit.SECONDS),
  SNAPSHOT("snapshot", Unit.SECONDS),
  /** The copies that go into a buffer for the first time. */
  FIRST_COPY("first copies", Unit.SECONDS),
  COPY("copy to the other host", Unit.SECONDS),
  /** The slower host's write, without the messages to and from the master and the commit. */
  DISK_SHARD("shard to disk", Unit.SECONDS),
  DISK_CHECKPOINT("checkpoint to disk", Unit.SECONDS),
  DISK_RESTORE("restore from disk", Unit.SECONDS),
  BUCKET_CHECKPOINT("checkpoint to the bucket", Unit.SECONDS),
  BUCKET_RESTORE("restore from the bucket", Unit.SECONDS),
  HOST_LOSS("host lost to next new step", Unit.SECONDS),
  HOST_LOSS_FIRST_STEP("host lost to first redone step", Unit.SECONDS),
  HOST_LOSS_RESTARTED("host lost to next new step, from memory", Unit.SECONDS),
  BUCKET_READ("read from the bucket in a restore", Unit.SHARES),
  SHARED_MEMORY("peak of /dev/shm in training", Unit.SHARES),
  TRAINING_MEMORY("peak of the host in training", Unit.SHARES),
  RECOVERY_MEMORY("peak of the host in a recovery", Unit.SHARES),
  BUCKET_MEMORY("peak of the host with a bucket", Unit.SHARES);

  /** A share is the part of the state that one host trains. */
  enum Unit {
    SECONDS("s"),
    SHARES("shares");

    final String word;

    Unit(String word) {
      this.word = word;
    }
  }

  final String label;
  final Unit unit;

  Figure(String label, Unit unit) {
    this.label = label;
    this.unit = unit;
  }

  /** Returns false for the devices and for DCP. */
  boolean isMusters() {
    return compareTo(FIRST_SNAPSHOT) >= 0;
  }
}
