package dev.muster.state.bulk;

import static dev.muster.protocol.auth.MutualAuth.NONCE_BYTES;
import static dev.muster.protocol.auth.MutualAuth.PROOF_BYTES;
import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.muster.protocol.auth.MutualAuth;
import dev.muster.state.bulk.TransferException.Kind;
import java.nio.ByteBuffer;
import java.security.MessageDigest;

/**
 * The framing of {@link MutualAuth} on a bulk connection. Thread-safe.
 *
 * <pre>
 *   client → server   magic and version (8), client nonce (32)
 *   server → client   magic and version (8), server nonce (32), server proof (32)
 *   client → server   client proof (32)
 *   server → client   1: proved, 0: not
 * </pre>
 */
final class Opening {
  private static final byte[] MAGIC = "MSTRBLK1".getBytes(US_ASCII);
  private static final int HELLO_BYTES = MAGIC.length + NONCE_BYTES;

  private final MutualAuth auth;

  Opening(byte[] key) {
    this.auth = new MutualAuth(key, BulkTransport.KEY_BYTES_MIN, MAGIC, new byte[0]);
  }

  /** Returns when the server has proved itself and accepted this end's proof. */
  void client(Link link) throws TransferException {
    byte[] mine = MutualAuth.nonce();
    link.sendRaw(ByteBuffer.allocate(HELLO_BYTES).put(MAGIC).put(mine).flip());
    var proofs = auth.asClient(mine, hello(link));
    requireProof(link, proofs);
    link.sendRaw(ByteBuffer.wrap(proofs.own()));
    if (take(link, 1)[0] != 1) {
      throw untrusted(link);
    }
  }

  /** Returns when the client has proved itself. */
  void server(Link link) throws TransferException {
    byte[] theirs = hello(link);
    byte[] mine = MutualAuth.nonce();
    var proofs = auth.asServer(mine, theirs);
    var reply = ByteBuffer.allocate(HELLO_BYTES + PROOF_BYTES);
    link.sendRaw(reply.put(MAGIC).put(mine).put(proofs.own()).flip());
    try {
      requireProof(link, proofs);
    } catch (TransferException e) {
      link.sendRaw(ByteBuffer.wrap(new byte[] {0}));
      throw e;
    }
    link.sendRaw(ByteBuffer.wrap(new byte[] {1}));
  }

  private byte[] hello(Link link) throws TransferException {
    if (!MessageDigest.isEqual(MAGIC, take(link, MAGIC.length))) {
      throw Frame.malformed(link.peer(), "no magic in its first bytes");
    }
    return take(link, NONCE_BYTES);
  }

  private void requireProof(Link link, MutualAuth.Proofs proofs) throws TransferException {
    if (!proofs.accepts(take(link, PROOF_BYTES))) {
      throw untrusted(link);
    }
  }

  private static TransferException untrusted(Link link) {
    return TransferException.of(
        Kind.UNTRUSTED,
        "the ends do not know the same key: peer=" + link.peer() + "; use the secret of this run");
  }

  private static byte[] take(Link link, int count) throws TransferException {
    var bytes = ByteBuffer.allocate(count);
    link.readWithin(bytes);
    return bytes.array();
  }
}
