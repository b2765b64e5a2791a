/**
 * The API for collective communication: {@link Communicator}, and the {@link Operation}s that a
 * rank runs in its own call or asynchronously ({@link Stream#OWN}). This module knows no actors.
 * See docs/internals/collectives.md.
 */
package dev.muster.collectives;
