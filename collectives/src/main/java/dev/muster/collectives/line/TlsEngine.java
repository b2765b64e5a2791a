package dev.muster.collectives.line;

import java.io.IOException;
import java.nio.ByteBuffer;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;

/**
 * One end of TLS on a connection: the JDK's engine and the buffers around it. Several records go
 * with one call of the system. Buffers are arrays: with other memory the JDK encrypts in small
 * steps. Threads as {@link PeerSocket} says.
 */
final class TlsEngine {
  private static final ByteBuffer NOTHING = ByteBuffer.allocate(0);
  private static final int RECORDS = 8;
  private static final int RECORD_BYTES = 1 << 14; // of what is encrypted, at most (RFC 8446, 5.1)

  /** Moves bytes of the socket; 0: not now. */
  @FunctionalInterface
  interface Socket {
    int move(ByteBuffer bytes) throws IOException;
  }

  private final SSLEngine engine;
  private final int roomBytes; // that two records need: the engine may make two of one
  private final ByteBuffer received; // encrypted, to be read
  private final ByteBuffer read; // decrypted, to be read
  private final ByteBuffer written; // to be encrypted
  private final ByteBuffer sending; // encrypted, to be filled further; guarded by itself
  private volatile boolean proved;

  TlsEngine(SSLContext context, boolean client) {
    engine = context.createSSLEngine();
    engine.setUseClientMode(client);
    engine.setNeedClientAuth(!client);
    engine.setEnabledProtocols(new String[] {"TLSv1.3"});
    int record = engine.getSession().getPacketBufferSize();
    received = ByteBuffer.allocate(RECORDS * record).flip();
    sending = ByteBuffer.allocate(RECORDS * record);
    roomBytes = 2 * record;
    read = ByteBuffer.allocate(engine.getSession().getApplicationBufferSize()).flip();
    written = ByteBuffer.allocate(RECORD_BYTES);
  }

  boolean proved() {
    return proved;
  }

  boolean pending() {
    synchronized (sending) {
      return sending.position() > 0;
    }
  }

  int read(ByteBuffer into, Socket in, Socket out) throws IOException {
    if (!proved && !prove(in, out)) {
      return 0;
    }
    int from = into.position();
    while (into.hasRemaining()) {
      if (read.hasRemaining()) {
        int count = Math.min(read.remaining(), into.remaining());
        into.put(into.position(), read, read.position(), count);
        into.position(into.position() + count);
        read.position(read.position() + count);
        continue;
      }
      var result = decrypt();
      if (result.getStatus() == SSLEngineResult.Status.CLOSED) {
        return into.position() > from ? into.position() - from : -1;
      }
      if (result.getStatus() == SSLEngineResult.Status.BUFFER_UNDERFLOW) {
        int count = into.position() > from ? 0 : receive(in);
        if (count <= 0) {
          return into.position() > from ? into.position() - from : count;
        }
      } else {
        answer(result.getHandshakeStatus(), out);
      }
    }
    return into.position() - from;
  }

  /** After long use one end asks for new keys, and the other one has to say something. */
  private void answer(HandshakeStatus status, Socket out) throws IOException {
    if (status == HandshakeStatus.NEED_TASK) {
      work();
    }
    if (engine.getHandshakeStatus() == HandshakeStatus.NEED_WRAP) {
      synchronized (sending) {
        encrypt(NOTHING);
        flush(out);
      }
    }
  }

  private SSLEngineResult decrypt() throws SSLException {
    read.clear();
    try {
      return engine.unwrap(received, read);
    } finally {
      read.flip();
    }
  }

  private int receive(Socket in) throws IOException {
    received.compact();
    try {
      return in.move(received);
    } finally {
      received.flip();
    }
  }

  long write(ByteBuffer[] bytes, Socket in, Socket out) throws IOException {
    if (!proved && !prove(in, out)) {
      return 0;
    }
    synchronized (sending) {
      long taken = 0;
      while (flush(out) && take(bytes)) {
        do {
          taken += written.remaining();
          encrypt(written);
        } while (sending.remaining() >= roomBytes && take(bytes));
      }
      return taken;
    }
  }

  /** Fills one record. */
  private boolean take(ByteBuffer[] bytes) {
    written.clear();
    for (var each : bytes) {
      int count = Math.min(each.remaining(), written.remaining());
      written.put(written.position(), each, each.position(), count);
      written.position(written.position() + count);
      each.position(each.position() + count);
    }
    return written.flip().hasRemaining();
  }

  private void encrypt(ByteBuffer bytes) throws SSLException {
    do {
      var result = engine.wrap(bytes, sending);
      if (result.getStatus() != SSLEngineResult.Status.OK && !engine.isOutboundDone()) {
        throw new SSLException("cannot encrypt: status=" + result.getStatus());
      }
    } while (bytes.hasRemaining());
  }

  /** False: the socket takes no more for now. */
  private boolean flush(Socket out) throws IOException {
    sending.flip();
    try {
      while (sending.hasRemaining() && out.move(sending) > 0) {}
      return !sending.hasRemaining();
    } finally {
      sending.compact();
    }
  }

  /** False: it goes on once the socket is ready. */
  private boolean prove(Socket in, Socket out) throws IOException {
    if (engine.getHandshakeStatus() == HandshakeStatus.NOT_HANDSHAKING) {
      engine.beginHandshake();
    }
    try {
      while (!proved) {
        switch (engine.getHandshakeStatus()) {
          case NEED_TASK -> work();
          case NEED_WRAP -> {
            synchronized (sending) {
              if (!flush(out)) {
                return false;
              }
              encrypt(NOTHING);
            }
          }
          case NEED_UNWRAP, NEED_UNWRAP_AGAIN -> {
            if (pending() && !flushed(out)) {
              return false;
            }
            var status = decrypt().getStatus();
            int count = status == SSLEngineResult.Status.BUFFER_UNDERFLOW ? receive(in) : 1;
            if (count < 0 || status == SSLEngineResult.Status.CLOSED) {
              throw new SSLException("the peer closed the connection before it authenticated");
            }
            if (count == 0) {
              return false;
            }
          }
          default -> { // nothing is left to say
            if (pending() && !flushed(out)) {
              return false;
            }
            proved = true;
          }
        }
      }
      return true;
    } catch (SSLException refused) {
      tell(out);
      throw refused;
    }
  }

  private boolean flushed(Socket out) throws IOException {
    synchronized (sending) {
      return flush(out);
    }
  }

  /** Why, in TLS's own words, if the other end still listens. */
  private void tell(Socket out) {
    try {
      synchronized (sending) {
        encrypt(NOTHING);
        flush(out);
      }
    } catch (IOException gone) {
      // it has heard enough
    }
  }

  private void work() {
    for (var task = engine.getDelegatedTask(); task != null; task = engine.getDelegatedTask()) {
      task.run();
    }
  }

  /** Says that nothing follows, as far as the socket takes it. */
  void end(Socket out) throws IOException {
    synchronized (sending) {
      engine.closeOutbound();
      if (flush(out)) {
        encrypt(NOTHING);
        flush(out);
      }
    }
  }
}
