package dev.muster.collectives.sub;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Groups;
import dev.muster.collectives.GroupsContract;
import dev.muster.collectives.Operation;
import dev.muster.collectives.OperationsContract;
import dev.muster.collectives.Stream;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.collectives.shared.SharedMemoryGroups;
import java.lang.foreign.ValueLayout;
import java.util.List;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A group of some ranks of another one does what a group of its own does, bit by bit. */
@Tag("slow")
@Tag("gate")
class SubCommunicatorTest {
  @Nested
  class Operations extends OperationsContract {
    @Override
    protected Groups groups() {
      return new Members(new SharedMemoryGroups());
    }
  }

  @Nested
  class Views extends GroupsContract {
    @Override
    protected Groups groups() {
      return new LocalGroups();
    }

    /** As tensor and data parallelism do in each step. */
    @Test
    void givenRowsAndColumns_whenReducedInTurn_thenEachRankHasTheSumOfAllAndOneAgreementCommits() {
      ranks.run(
          spec(4),
          all -> {
            var row = all.sub(all.rank() < 2 ? List.of(0, 1) : List.of(2, 3));
            var column = all.sub(all.rank() % 2 == 0 ? List.of(2, 0) : List.of(3, 1));
            assertThat(row.rank()).isEqualTo(all.rank() % 2);
            assertThat(column.worldSize()).isEqualTo(2);
            var buffer = Buffer.float32(row.allocate(4 * 200_001));
            for (long step = START_STEP + 1; step < START_STEP + 20; step++) {
              buffer.memory().setAtIndex(ValueLayout.JAVA_FLOAT, 200_000, 1 + all.rank());
              row.allReduce(buffer);
              column.allReduce(buffer);
              assertThat(buffer.memory().getAtIndex(ValueLayout.JAVA_FLOAT, 200_000)).isEqualTo(10);
              all.agree(step);
              assertThat(row.committedStep()).isEqualTo(step);
            }
            assertThatThrownBy(() -> row.agree(90))
                .hasMessageStartingWith("one agreement commits a step for the whole mesh");
            row.close();
            var word = buffer.slice(0, 1);
            word.memory().set(ValueLayout.JAVA_FLOAT, 0, all.rank());
            column.broadcast(word, 0);
            assertThat(word.memory().get(ValueLayout.JAVA_FLOAT, 0)).isEqualTo(2 + all.rank() % 2);
            column.run(
                column.rank() == 1 ? new Operation.Send(word, 0) : new Operation.Receive(word, 1),
                Stream.OWN);
            column.barrier().await();
            return null;
          });
    }

    @Test
    void givenRanksThatMakeNoGroup_whenAsked_thenOneSentenceSaysSo() {
      ranks.run(
          spec(2),
          all -> {
            for (var wrong : List.of(List.of(1 - all.rank()), List.of(0, 1, 1), List.of(0, 1, 2))) {
              assertThatThrownBy(() -> all.sub(wrong))
                  .hasMessage(
                      "a group has each of its ranks once, this one among them: "
                          + "ranks=%s rank=%d worldSize=2",
                      wrong, all.rank());
            }
            assertThatThrownBy(() -> all.sub("tp")).hasMessageContaining("--mesh dp,tp=2");
            return null;
          });
    }
  }
}
