/**
 * The JSON messages and the control page between an agent and its workers. The format is specified
 * in docs/internals/worker-protocol.md.
 */
package dev.muster.protocol.local;
