package dev.muster.worker.link;

import java.security.cert.Certificate;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.IgnoreCancel$;
import org.apache.pekko.stream.TLSProtocol;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.TLS;
import org.apache.pekko.util.ByteString;

/** TLS between a connection and its link. */
final class TlsLinkLayer {
  private TlsLinkLayer() {}

  /**
   * The connection as its link sees it.
   *
   * @param link whose end cuts the connection, also in the middle of TLS's own handshake
   * @param certified told, before the first bytes, which certificate of the run the other end has
   *     shown
   */
  static Flow<ByteString, ByteString, NotUsed> over(
      Link link,
      Flow<ByteString, ByteString, ?> connection,
      Supplier<SSLEngine> engine,
      Consumer<Certificate> certified) {
    var socket = link.cut().via(connection).via(link.cut());
    var tls = TLS.create(engine, _ -> {}, IgnoreCancel$.MODULE$).join(socket);
    return Flow.<ByteString>create()
        .<TLSProtocol.SslTlsOutbound>map(TLSProtocol.SendBytes::new)
        .via(tls)
        .map(inbound -> bytes(inbound, certified))
        .filter(ByteString::nonEmpty);
  }

  private static ByteString bytes(
      TLSProtocol.SslTlsInbound inbound, Consumer<Certificate> certified) {
    if (!(inbound instanceof TLSProtocol.SessionBytes part)) {
      return ByteString.emptyByteString(); // the end, which the stream tells as well
    }
    try {
      var shown = part.session().getPeerCertificates();
      if (shown.length > 0) {
        certified.accept(shown[0]);
      }
    } catch (SSLPeerUnverifiedException stranger) {
      // it may ask for one
    }
    return part.bytes();
  }
}
