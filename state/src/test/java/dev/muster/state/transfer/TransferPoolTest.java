package dev.muster.state.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class TransferPoolTest {
  private final TransferPool pool = new TransferPool("test", 4, 0, 0);
  private final AtomicInteger running = new AtomicInteger();
  private final AtomicInteger begun = new AtomicInteger();

  @BeforeAll
  static void start() {
    TransferPool.startStreams();
  }

  private void await(CountDownLatch latch) throws InterruptedIOException {
    try {
      latch.await();
    } catch (InterruptedException e) {
      throw new InterruptedIOException();
    }
  }

  private void hang() throws InterruptedIOException {
    running.incrementAndGet();
    begun.incrementAndGet();
    try {
      await(new CountDownLatch(1));
    } finally {
      running.decrementAndGet();
    }
  }

  @Test
  void givenTwoCallers_whenBothTransfer_thenTheyFillThePoolAndNeverExceedIt() throws Exception {
    var full = new CountDownLatch(4);
    var most = new AtomicInteger();
    Transfer transfer =
        () -> {
          begun.incrementAndGet();
          most.accumulateAndGet(running.incrementAndGet(), Math::max);
          full.countDown();
          await(full);
          running.decrementAndGet();
        };
    try (var callers = Executors.newFixedThreadPool(2)) {
      var other =
          callers.submit(() -> {
            pool.run(Collections.nCopies(50, transfer), 0, () -> {});
            return null;
          });
      pool.run(Collections.nCopies(50, transfer), 0, () -> {});
      other.get();
    }
    assertThat(most).hasValue(4);
    assertThat(begun).hasValue(100);
  }

  @Test
  void givenAFailure_whenOthersAreRunning_thenTheyHaveEndedAndNoFurtherOneBegins() {
    var failure = new IOException("full");
    var transfers = new ArrayList<Transfer>(Collections.nCopies(100, this::hang));
    transfers.set(
        3,
        () -> {
          throw failure;
        });
    assertThatThrownBy(() -> pool.run(transfers, 0, () -> {})).isSameAs(failure);
    assertThat(running).hasValue(0);
    assertThat(begun).hasValueLessThan(10);
  }

  @Test
  void givenACallerThatGivesUp_whenTransfersHang_thenTheyAreEnded() {
    Runnable meanwhile =
        () -> {
          if (running.get() == 4) {
            throw new CancellationException();
          }
        };
    assertThatThrownBy(() -> pool.run(Collections.<Transfer>nCopies(9, this::hang), 0, meanwhile))
        .isInstanceOf(CancellationException.class);
    assertThat(running).hasValue(0);
  }

  private Transfer failingTwice() {
    return () -> {
      if (begun.incrementAndGet() <= 2) {
        throw new TransientException("reset", null);
      }
    };
  }

  @Test
  void givenATransientFailure_whenItPasses_thenOnlyThatTransferWasRepeated() throws IOException {
    var others = new AtomicInteger();
    pool.run(List.of(failingTwice(), others::incrementAndGet), 0, () -> {});
    assertThat(begun).hasValue(3);
    assertThat(others).hasValue(1);
  }

  @Test
  void givenASingleTransfer_whenItFailsTransiently_thenItIsRepeatedToo() throws IOException {
    pool.run(List.of(failingTwice()), 0, () -> {});
    assertThat(begun).hasValue(3);
  }

  @Test
  void givenWritesInOrder_whenOneFails_thenItIsNotRepeated() {
    assertThatThrownBy(() -> TransferPool.SEQUENTIAL.run(List.of(failingTwice()), 0, () -> {}))
        .hasMessage("reset");
    assertThat(begun).hasValue(1);
  }

  @Test
  void givenAnErrorOfTheJvm_whenATransferThrowsIt_thenTheCallerGetsIt() {
    Transfer fault =
        () -> {
          throw new InternalError("a fault occurred in an unsafe memory access");
        };
    assertThatThrownBy(() -> pool.run(List.of(fault, fault), 0, () -> {}))
        .isInstanceOf(InternalError.class);
  }
}
