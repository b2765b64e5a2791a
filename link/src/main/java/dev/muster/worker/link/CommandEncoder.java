package dev.muster.worker.link;

import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.wire.PackedFrames;
import dev.muster.protocol.wire.WireCodec;
import java.util.IdentityHashMap;
import java.util.Map;

/**
 * Makes the frames of a master's commands. A large command that lists the whole fleet is encoded
 * once, and {@linkplain PackedFrames packed} once for each base that the links have. Other commands
 * may come in between, and leave the bases alone. Not thread-safe.
 */
final class CommandEncoder {
  private static final WireCodec CODEC = new WireCodec();

  /**
   * A command as one link sends it.
   *
   * @param frame with its length; shared among links
   * @param base the base against which that link's next large command is packed
   */
  record Encoded(byte[] frame, byte[] base) {}

  private final Map<byte[], Encoded> byBase = new IdentityHashMap<>();
  private Message large; // the newest large command
  private byte[] bytes; // of that command

  Encoded encode(Message command, byte[] base) {
    if (command != large) {
      var plain = CODEC.encode(command);
      boolean listsFleet = command instanceof ToAgent.Form || command instanceof ToAgent.TryPeers;
      if (!listsFleet || plain.length < PackedFrames.LARGE_BYTES) {
        return new Encoded(Frames.encode(plain), base);
      }
      large = command;
      bytes = plain;
      byBase.clear();
    }
    return byBase.computeIfAbsent(
        base, _ -> new Encoded(Frames.encode(PackedFrames.pack(base, bytes)), bytes));
  }
}
