/**
 * The key-value store through which PyTorch processes of one generation find each other, c10d's
 * TCPStore. Docs: docs/internals/store.md.
 *
 * <p>{@code Store} decides, {@code StoreServer} owns the sockets, and {@code StoreGate}
 * authenticates elastic ranks.
 *
 * <p>c10d's protocol has no version, and PyTorch 2.1 renumbered its queries. The first five bytes
 * of a connection tell the two apart. An unknown query closes its connection, and the agent logs
 * its number. {@code TorchStoreTest} runs a session and three gloo ranks against each interpreter
 * in {@code -Dmuster.torch.pythons}.
 *
 * <p>Differences from c10d's server: a missing key reads as empty instead of closing the
 * connection, a client that stopped waiting gets no late answer, and adding to a value that is not
 * a number closes only that connection. A connection over the limit is closed at its first query,
 * so its rank fails immediately instead of retrying until its timeout. Nothing is reported about
 * missing ranks of a command that never connects.
 */
package dev.muster.worker.store;
