/**
 * Moves large regions of memory between processes of different hosts: {@link
 * dev.muster.state.bulk.BulkTransport}.
 *
 * <p>A node serves a {@link BulkHandler}, which answers a request with an {@link Offer} and an
 * offer with a {@link Destination}, or refuses with a reason. Clients fetch and push over a {@link
 * BulkConnection}, one transfer at a time. A fetch is a request followed by the server's offer, and
 * a push is the same offer from the client, so one sender and one receiver serve both. Every frame
 * has a 24-byte header with a CRC32C of itself and of the payload.
 *
 * <p>Only data blocks may take another carrier than the connection: Aeron UDP, with its driver in
 * this process. If the connection uses TLS, each block is encrypted separately. Aeron passes the
 * same contract test, also with lost, duplicated and reordered datagrams.
 *
 * <p>A connection begins with its blocks on TCP, and {@link CarrierSwitch} moves them to Aeron.
 * Aeron's Java driver makes more passes over the data than TCP, so it needs more CPU time. System
 * calls are not the limit: {@code state.datagram} batches them, without which Aeron reaches a tenth
 * of TCP's throughput at MTU 1500. Aeron IPC is not used: it needs one driver per host, and
 * processes of one host have shared memory.
 */
package dev.muster.state.bulk;
