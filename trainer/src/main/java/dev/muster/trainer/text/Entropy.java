package dev.muster.trainer.text;

import java.util.stream.LongStream;

/**
 * What counting bytes alone achieves, in nats per byte: the bars a trained model has to get under.
 *
 * @param unigram cross-entropy of the held-out part under the byte frequencies of the training
 *     part, add-one smoothed over 256 bytes
 * @param bigram the same for the frequencies of a byte given the one before it, add-one smoothed
 *     over 256 bytes
 * @param heldOutBigram empirical conditional entropy of a byte given the one before it in the
 *     held-out part itself: counted on the very text it is judged on, so lower than any bigram
 *     model that has not seen that text; the stricter bar
 * @param whole false: counted on pieces of a long text
 */
public record Entropy(double unigram, double bigram, double heldOutBigram, boolean whole) {
  public static Entropy of(Corpus corpus) {
    return of(ByteCounts.of(corpus.training()), ByteCounts.of(corpus.heldOut()));
  }

  static Entropy of(ByteCounts training, ByteCounts heldOut) {
    return new Entropy(
        unigram(training, heldOut),
        bigram(training.pairs(), heldOut.pairs(), 1),
        bigram(heldOut.pairs(), heldOut.pairs(), 0),
        training.whole() && heldOut.whole());
  }

  static double unigram(ByteCounts training, ByteCounts heldOut) {
    double nats = 0;
    for (int value = 0; value < ByteCounts.VALUES; value++) {
      double share =
          (training.bytes()[value] + 1.0) / (training.countedBytes() + ByteCounts.VALUES);
      nats -= heldOut.bytes()[value] * StrictMath.log(share);
    }
    return nats / heldOut.countedBytes();
  }

  /**
   * @param model pairs counted to estimate p(next | previous)
   * @param judged pairs to predict
   * @param added to every count of the model
   */
  static double bigram(long[][] model, long[][] judged, int added) {
    double nats = 0;
    long total = 0;
    for (int previous = 0; previous < ByteCounts.VALUES; previous++) {
      double row = LongStream.of(model[previous]).sum() + (double) added * ByteCounts.VALUES;
      for (int next = 0; next < ByteCounts.VALUES; next++) {
        if (judged[previous][next] > 0) {
          nats -= judged[previous][next] * StrictMath.log((model[previous][next] + added) / row);
          total += judged[previous][next];
        }
      }
    }
    return nats / total;
  }
}
