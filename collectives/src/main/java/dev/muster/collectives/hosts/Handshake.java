package dev.muster.collectives.hosts;

import static dev.muster.protocol.auth.MutualAuth.NONCE_BYTES;
import static dev.muster.protocol.auth.MutualAuth.PROOF_BYTES;
import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.muster.collectives.line.PeerSocket;
import dev.muster.protocol.auth.MutualAuth;
import java.io.DataInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.security.MessageDigest;

/**
 * The framing of {@link MutualAuth} on a connection between ranks. The proofs cover the hello,
 * which says what the connection is for and is decoded only after them.
 *
 * <pre>
 *   client → server   magic and version (8), client nonce (32), size of hello (4), hello
 *   server → client   server nonce (32), server proof (32)
 *   client → server   client proof (32)
 *   server → client   1
 * </pre>
 *
 * Thread-safe; on blocking channels.
 */
final class Handshake {
  private static final int KEY_BYTES_MIN = 16;
  private static final byte[] MAGIC = "MSTRGRP1".getBytes(US_ASCII);

  private final MutualAuth auth;
  private final int limitMs;

  Handshake(byte[] key, int limitMs) {
    this.auth = new MutualAuth(key, KEY_BYTES_MIN, MAGIC, new byte[0]);
    this.limitMs = limitMs;
  }

  void client(PeerSocket line, Hello hello) throws IOException {
    var in = input(line);
    byte[] said = hello.bytes();
    byte[] mine = MutualAuth.nonce();
    send(
        line,
        ByteBuffer.allocate(44 + said.length).put(MAGIC).put(mine).putInt(said.length).put(said));
    var proofs = auth.asClient(mine, in.readNBytes(NONCE_BYTES), said);
    if (!proofs.accepts(in.readNBytes(PROOF_BYTES))) {
      throw untrusted(line);
    }
    send(line, ByteBuffer.allocate(PROOF_BYTES).put(proofs.own()));
    if (in.read() != 1) {
      throw untrusted(line);
    }
    line.limitReads(0);
  }

  Hello server(PeerSocket line) throws IOException {
    var in = input(line);
    if (!MessageDigest.isEqual(MAGIC, in.readNBytes(MAGIC.length))) {
      throw new IOException(
          "not a connection of a group: peer=" + line.socket().getRemoteAddress());
    }
    byte[] theirs = in.readNBytes(NONCE_BYTES);
    byte[] said = in.readNBytes(Math.clamp(in.readInt(), 0, Hello.BYTES_MAX));
    byte[] mine = MutualAuth.nonce();
    var proofs = auth.asServer(mine, theirs, said);
    send(line, ByteBuffer.allocate(NONCE_BYTES + PROOF_BYTES).put(mine).put(proofs.own()));
    if (!proofs.accepts(in.readNBytes(PROOF_BYTES))) {
      throw untrusted(line);
    }
    send(line, ByteBuffer.allocate(1).put((byte) 1));
    line.limitReads(0);
    return Hello.of(said);
  }

  /** Its reads end after the limit. Reads nothing ahead. */
  private DataInputStream input(PeerSocket line) throws IOException {
    line.limitReads(limitMs);
    return new DataInputStream(Channels.newInputStream(line));
  }

  private static void send(PeerSocket line, ByteBuffer bytes) throws IOException {
    bytes.flip();
    while (bytes.hasRemaining()) {
      line.write(bytes);
    }
  }

  private static IOException untrusted(PeerSocket line) throws IOException {
    return new IOException(
        "the ends do not know the same key: peer="
            + line.socket().getRemoteAddress()
            + "; use the secret of this run");
  }
}
