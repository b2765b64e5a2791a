package dev.muster.state.bulk;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.Arrays;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Sends blocks outside an encrypted connection, as safely as on it: each is a series of AES-256-GCM
 * records, which a third party cannot read, nor change, replay or drop unnoticed. The receiver
 * makes a key for its direction and sends it over the encrypted connection. See {@link Carrier} for
 * the threading rules.
 */
final class BlockCipher implements Carrier {
  private static final String ALGORITHM = "AES/GCM/NoPadding";
  private static final int KEY_BYTES = 32;
  private static final int NONCE_BYTES = 12;
  private static final int TAG_BYTES = 16;

  /**
   * As in TLS. A record stays in the processor's cache between its copy and its cipher, and the JVM
   * switches to its fastest AES code after a number of calls, not of bytes.
   */
  static final int RECORD_BYTES = 16 << 10;

  private static final int SEALED_BYTES = RECORD_BYTES + TAG_BYTES;
  private static final SecureRandom RANDOM = new SecureRandom();

  private final Carrier carrier;
  private final String peer;
  private final byte[] ownKey = new byte[KEY_BYTES];
  private Direction sending;
  private Direction receiving;

  /** One direction of the connection, with its own key and its count of records. */
  private static final class Direction {
    private final Cipher cipher;
    private final SecretKeySpec key;
    private final int mode;
    private final ByteBuffer nonce = ByteBuffer.allocate(NONCE_BYTES);
    private final ByteBuffer header = ByteBuffer.allocate(Frame.BYTES);
    private final byte[] record = new byte[RECORD_BYTES];
    private long records;
    private byte[] bytes =
        new byte[0]; // an array: with other memory the JDK takes four times as long

    Direction(int mode, byte[] key) throws GeneralSecurityException {
      this.mode = mode;
      this.key = new SecretKeySpec(key, "AES");
      this.cipher = Cipher.getInstance(ALGORITHM);
    }

    ByteBuffer room(int count) {
      if (bytes.length < count) {
        bytes = new byte[count];
      }
      return ByteBuffer.wrap(bytes, 0, count);
    }

    /** Encrypts a block into {@link #room}. */
    void seal(Frame outer, ByteBuffer block) throws GeneralSecurityException {
      outer.put(header.clear());
      for (int at = 0; block.hasRemaining(); at += SEALED_BYTES) {
        int count = Math.min(RECORD_BYTES, block.remaining());
        block.get(record, 0, count);
        next().doFinal(record, 0, count, bytes, at);
      }
    }

    /** Decrypts {@link #room} into a block. In place, the JDK would allocate a copy. */
    void open(Frame outer, ByteBuffer block) throws GeneralSecurityException {
      outer.put(header.clear());
      for (int at = 0; at < outer.bytes(); at += SEALED_BYTES) {
        int count = Math.min(SEALED_BYTES, outer.bytes() - at);
        block.put(record, 0, next().doFinal(bytes, at, count, record, 0));
      }
    }

    /** The frame is not encrypted, but it is authenticated. */
    private Cipher next() throws GeneralSecurityException {
      nonce.putLong(NONCE_BYTES - Long.BYTES, records++);
      cipher.init(mode, key, new GCMParameterSpec(8 * TAG_BYTES, nonce.array()));
      cipher.updateAAD(header.array());
      return cipher;
    }
  }

  BlockCipher(Carrier carrier, String peer) {
    this.carrier = carrier;
    this.peer = peer;
  }

  @Override
  public byte[] ticket() throws TransferException {
    var inner = carrier.ticket();
    if (receiving == null) {
      RANDOM.nextBytes(ownKey);
      receiving = direction(Cipher.DECRYPT_MODE, ownKey);
    }
    return ByteBuffer.allocate(KEY_BYTES + inner.length).put(ownKey).put(inner).array();
  }

  @Override
  public void open(byte[] ticket) throws TransferException {
    if (ticket.length < KEY_BYTES) {
      throw Frame.malformed(peer, "the peer wants another carrier, which does not encrypt");
    }
    carrier.open(Arrays.copyOfRange(ticket, KEY_BYTES, ticket.length));
    if (sending == null) {
      sending = direction(Cipher.ENCRYPT_MODE, Arrays.copyOf(ticket, KEY_BYTES));
    }
  }

  private static Direction direction(int mode, byte[] key) {
    try {
      return new Direction(mode, key);
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every JDK has " + ALGORITHM, e);
    }
  }

  /** Needs no checksum, because each record has an authentication tag. */
  @Override
  public int checksum(ByteBuffer block) {
    return 0;
  }

  @Override
  public void send(Frame frame, ByteBuffer block, Link.Watch watch) throws TransferException {
    var message =
        sending.room(frame.bytes() + TAG_BYTES * Math.ceilDiv(frame.bytes(), RECORD_BYTES));
    var outer = new Frame(frame.kind(), message.remaining(), frame.value(), frame.crc());
    try {
      sending.seal(outer, block.duplicate());
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("cannot encrypt: bytes=" + frame.bytes(), e);
    }
    carrier.send(outer, message, watch);
  }

  @Override
  public Frame receive(Place place) throws IOException {
    var into = new ByteBuffer[1];
    var outer =
        carrier.receive(frame -> {
          into[0] = place.of(inner(frame));
          return receiving.room(frame.bytes());
        });
    try {
      receiving.open(outer, into[0]);
    } catch (AEADBadTagException e) {
      var where = "block offset=%d bytes=%d".formatted(outer.value(), inner(outer).bytes());
      throw TransferException.forged(peer, where, e);
    } catch (GeneralSecurityException e) {
      throw new IOException("cannot decrypt: bytes=" + outer.bytes(), e);
    }
    return inner(outer);
  }

  private static Frame inner(Frame outer) {
    int tags = TAG_BYTES * Math.ceilDiv(outer.bytes(), SEALED_BYTES);
    return new Frame(outer.kind(), outer.bytes() - tags, outer.value(), outer.crc());
  }

  @Override
  public void close() {
    carrier.close();
  }
}
