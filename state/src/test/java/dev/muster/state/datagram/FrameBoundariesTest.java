package dev.muster.state.datagram;

import static io.aeron.protocol.HeaderFlyweight.HDR_TYPE_DATA;
import static io.aeron.protocol.HeaderFlyweight.HDR_TYPE_PAD;
import static io.aeron.protocol.HeaderFlyweight.HDR_TYPE_SETUP;
import static org.assertj.core.api.Assertions.assertThat;

import io.aeron.protocol.DataHeaderFlyweight;
import io.aeron.protocol.SetupFlyweight;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Test;

class FrameBoundariesTest {
  private static final int DATAGRAM = 1440;
  private static final int STREAM = 7;

  private final UnsafeBuffer memory = new UnsafeBuffer(new byte[1 << 17]);
  private final DataHeaderFlyweight header = new DataHeaderFlyweight();
  private int end;
  private int termOffset;

  /** Appends a frame that follows the one before it, {@code bytes} with its header. */
  private FrameBoundariesTest data(int bytes) {
    return frame(HDR_TYPE_DATA, bytes, bytes, termOffset, STREAM);
  }

  private FrameBoundariesTest frame(int type, int length, int travels, int offset, int stream) {
    header.wrap(memory, end, DataHeaderFlyweight.HEADER_LENGTH);
    header.termOffset(offset).termId(3).streamId(stream).sessionId(11);
    header.frameLength(length).version((short) 0).headerType(type);
    int aligned = (travels + 31) / 32 * 32;
    end += aligned;
    termOffset = offset + aligned;
    return this;
  }

  private List<Integer> received() {
    return parted((from, to) -> FrameBoundaries.insertable(memory, from, to));
  }

  private List<Integer> sent() {
    return parted((from, to) -> FrameBoundaries.sendable(memory, from, to, DATAGRAM));
  }

  private interface Cut {
    int at(int from, int to);
  }

  private List<Integer> parted(Cut cut) {
    var parts = new ArrayList<Integer>();
    for (int at = 0; at < end; ) {
      int next = cut.at(at, end);
      parts.add(next - at);
      if (next == at) {
        break;
      }
      at = next;
    }
    return parts;
  }

  @Test
  void givenFullFramesAndAShortOne_whenSent_thenOneWriteTakesThem() {
    data(DATAGRAM).data(DATAGRAM).data(96);
    assertThat(sent()).containsExactly(2 * DATAGRAM + 96);
  }

  @Test
  void givenAShortFrameAmongFullOnes_whenSent_thenTheWriteEndsThere() {
    data(DATAGRAM).data(100).data(DATAGRAM).data(DATAGRAM);
    assertThat(sent()).containsExactly(DATAGRAM + 128, 2 * DATAGRAM);
  }

  @Test
  void givenMoreThanTheKernelCuts_whenSent_thenAnotherWriteTakesTheRest() {
    for (int i = 0; i < FrameBoundaries.DATAGRAMS_MAX + 2; i++) {
      data(DATAGRAM);
    }
    assertThat(sent()).containsExactly(FrameBoundaries.DATAGRAMS_MAX * DATAGRAM, 2 * DATAGRAM);
  }

  @Test
  void givenTheEndOfATerm_whenSentAndReceived_thenOfPaddingOnlyTheHeaderTravels() {
    data(DATAGRAM).frame(HDR_TYPE_PAD, 5000, 32, termOffset, STREAM);
    assertThat(sent()).containsExactly(DATAGRAM + 32);
    assertThat(received()).containsExactly(DATAGRAM, 32);
  }

  @Test
  void givenFramesOfAnySizeThatFollowEachOther_whenReceived_thenTheyAreOnePart() {
    var random = new SplittableRandom(5);
    for (int i = 0; i < 40; i++) {
      data(random.nextInt(33, DATAGRAM + 1));
    }
    assertThat(received()).containsExactly(end);
  }

  @Test
  void givenAGapOrAFrameSentAgain_whenReceived_thenPartedThere() {
    data(DATAGRAM);
    termOffset += DATAGRAM;
    data(DATAGRAM).frame(HDR_TYPE_DATA, DATAGRAM, DATAGRAM, DATAGRAM, STREAM);
    assertThat(received()).containsExactly(DATAGRAM, DATAGRAM, DATAGRAM);
  }

  @Test
  void givenOthersAmongThem_whenReceived_thenEachStandsAlone() {
    data(DATAGRAM).frame(HDR_TYPE_DATA, 0, 32, termOffset, STREAM); // a heartbeat
    data(DATAGRAM).frame(HDR_TYPE_DATA, DATAGRAM, DATAGRAM, termOffset, STREAM + 1);
    frame(HDR_TYPE_SETUP, SetupFlyweight.HEADER_LENGTH, 64, 0, STREAM);
    end -= 64 - SetupFlyweight.HEADER_LENGTH;
    assertThat(received())
        .containsExactly(DATAGRAM, 32, DATAGRAM, DATAGRAM, SetupFlyweight.HEADER_LENGTH);
  }

  @Test
  void givenWhatIsNoWholeFrame_whenReceived_thenNothingOfItIsTaken() {
    data(DATAGRAM).data(DATAGRAM);
    end -= 32;
    assertThat(received()).containsExactly(DATAGRAM, 0);
    end = 0;
    data(-1);
    end = 64;
    assertThat(received()).containsExactly(0);
    end = 0;
    frame(HDR_TYPE_SETUP, Integer.MIN_VALUE, 64, 0, STREAM);
    assertThat(received()).containsExactly(0);
  }

  @Test
  void givenRandomBytes_whenParted_thenItEndsWithinThem() {
    var random = new SplittableRandom(9);
    var bytes = new byte[512];
    for (int i = 0; i < 20_000; i++) {
      random.nextBytes(bytes);
      for (int at = 4; at < bytes.length; at += 32) {
        bytes[at] = 0; // the version, or nothing would be taken at all
        bytes[at - 1] = 0;
        bytes[at - 2] = 0;
        bytes[at + 2] = (byte) random.nextInt(8);
        bytes[at + 3] = 0;
      }
      memory.putBytes(0, bytes);
      end = random.nextInt(1, bytes.length);
      assertThat(received()).as("round=%d", i).allMatch(part -> part >= 0 && part <= end);
      assertThat(received().stream().mapToInt(part -> part).sum()).isLessThanOrEqualTo(end);
    }
  }
}
