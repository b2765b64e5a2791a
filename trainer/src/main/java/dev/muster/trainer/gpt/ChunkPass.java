package dev.muster.trainer.gpt;

import java.lang.foreign.MemorySegment;
import org.bytedeco.pytorch.Tensor;

/** A micro-batch on its way through a chunk of a stage's layers, and back. */
final class ChunkPass {
  /** Null: not there. */
  StagePass pass;

  /** What it begins with, from another stage; null: it begins with bytes, or is not there yet. */
  MemorySegment activation;

  /** What its way back begins with, likewise. */
  MemorySegment gradient;

  /** What came of the last pass, for another stage. */
  Tensor result;
}
