/**
 * Copies of snapshots at other hosts: {@link dev.muster.state.peer.PeerStore}. Moves bytes by a
 * {@link dev.muster.state.bulk.BulkTransport}; knows no actors and no master. The master decides
 * where copies go.
 */
package dev.muster.state.peer;
