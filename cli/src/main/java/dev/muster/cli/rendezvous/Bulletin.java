package dev.muster.cli.rendezvous;

/**
 * What a seat holder has found in the storage. It is part of its answer to a probe, so that the
 * other nodes need not poll the storage. It only decides when they read; they believe nothing but
 * what they read.
 *
 * @param version the newest record's version; 0 if the holder has not reached the storage lately
 * @param rollCalls grows whenever announcements have vanished, and all nodes are to repeat theirs
 */
public record Bulletin(long version, long rollCalls) {
  static final Bulletin NONE = new Bulletin(0, 0);
}
