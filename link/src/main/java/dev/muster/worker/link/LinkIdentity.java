package dev.muster.worker.link;

import dev.muster.protocol.RunId;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.Secret;
import javax.net.ssl.SSLContext;

/**
 * What both ends of an agent link must share; each proves it to the other before any message.
 *
 * @param tls with the certificate of this end; null: the link stays on this host, unencrypted
 * @param desk issues certificates to peers that have none yet; null except at the end that listens
 *     with TLS
 */
public record LinkIdentity(RunId run, Secret secret, SSLContext tls, Handshake.Desk desk) {
  /** On one host. */
  public LinkIdentity(RunId run, Secret secret) {
    this(run, secret, null, null);
  }

  /** Returns this identity with another handshake desk. */
  public LinkIdentity withDesk(Handshake.Desk other) {
    return new LinkIdentity(run, secret, tls, other);
  }
}
