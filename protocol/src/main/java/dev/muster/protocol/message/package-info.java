/**
 * The messages of the agent link: reports from agents ({@link ToMaster}), commands from the master
 * ({@link ToAgent}), and messages between masters ({@link ToMasters}). See
 * docs/internals/agent-link.md for how to add one.
 */
package dev.muster.protocol.message;
