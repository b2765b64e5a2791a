/**
 * The encoding of the agent link and the journal: the Kryo codec ({@link WireCodec}), the type ids,
 * and the handshake in which both ends prove the run's secret. See docs/internals/agent-link.md.
 */
package dev.muster.protocol.wire;
