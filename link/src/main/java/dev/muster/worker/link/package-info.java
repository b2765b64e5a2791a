/**
 * The connection between agents and masters: TLS, handshake, framing, reconnection and the search
 * for the leading master. See docs/internals/agent-link.md.
 *
 * <p>With several masters, an agent that receives nothing for 0.7 s probes the master's port
 * ({@code HostCheck}). It tries the next master immediately if the host does not answer, and after
 * about 3 s if the host is only busy.
 */
package dev.muster.worker.link;
