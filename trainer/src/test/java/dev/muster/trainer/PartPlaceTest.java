package dev.muster.trainer;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.topology.Mesh;
import dev.muster.worker.NamedTensor;
import dev.muster.worker.Trainer;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What a rank of a GPT in parts holds after it was given another place, or another layout. */
@Tag("slow")
@Tag("gate")
class PartPlaceTest {
  private static final long SEED = 7;

  private static Trainer trainer(String mesh) {
    return ReferenceTrainers.create(
        Map.of(
            "layers", "2", "heads", "2", "width", "8", "context", "8", "device", "cpu", "mesh",
            mesh),
        SEED);
  }

  private static long bytes(Trainer trainer) {
    return trainer.state().stream().mapToLong(tensor -> tensor.memory().byteSize()).sum();
  }

  @Test
  void givenOtherBytesOfEachWindow_whenPlacedAgain_thenTheStateStays() {
    try (var trainer = trainer("dp,cp=2")) {
      trainer.place(0, 2);
      trainer.state().forEach(tensor -> tensor.memory().fill((byte) 1));
      trainer.place(1, 2);
      assertThat(Training.bytes(trainer)).containsOnly(1);
      trainer.place(0, 1, Mesh.parse("dp,cp=1"));
      assertThat(Training.bytes(trainer)).containsOnly(1);
    }
  }

  @Test
  void givenAnotherLayout_whenPlaced_thenARankHoldsAsMuchAsThatSays_andLessInItsOwnAgain() {
    try (var trainer = trainer("dp,pp=2,tp=2")) {
      trainer.place(3, 4);
      long quarter = bytes(trainer);
      trainer.place(2, 3, Mesh.parse("dp,pp=1,tp=1"));
      assertThat(trainer.state()).allMatch(NamedTensor::replicated);
      assertThat(bytes(trainer)).isGreaterThan(2 * quarter);
      trainer.place(3, 4);
      assertThat(bytes(trainer)).isEqualTo(quarter);
    }
  }
}
