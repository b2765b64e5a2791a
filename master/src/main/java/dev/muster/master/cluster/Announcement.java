package dev.muster.master.cluster;

import java.util.List;

/**
 * What a master tells the others about its place in the cluster.
 *
 * @param master its name among the masters: HOST:PORT, or a seat
 * @param address the address of its cluster member, in Pekko's form; empty while it has none
 * @param uid the uid of its cluster member; 0 while it has none
 * @param members the uids of all members that it knows; empty until it has joined
 */
record Announcement(String master, String address, long uid, List<Long> members) {
  boolean joined() {
    return !members.isEmpty();
  }
}
