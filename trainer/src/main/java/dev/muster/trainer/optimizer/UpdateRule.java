package dev.muster.trainer.optimizer;

import java.util.Arrays;

/**
 * How single elements follow their gradients. A fixed order of float32 operations: the same bits in
 * the interpreter, in every compiler and on every machine.
 */
public enum UpdateRule {
  /** Divides by the root of the mean square of the gradient. */
  ADAMW("adamw", 1, 1e-8) {
    @Override
    void update(ParameterSlice strip, StepCoefficients factors, float decay) {
      float[] w = strip.w();
      float[] m = strip.m();
      float[] v = strip.v();
      float[] g = strip.g();
      float scale = factors.scale();
      float rate = factors.rate();
      float beta1 = factors.beta1();
      float beta2 = factors.beta2();
      float correction1 = factors.correction1();
      float correction2 = factors.correction2();
      float fresh1 = 1f - beta1;
      float fresh2 = 1f - beta2;
      float epsilon = factors.epsilon();
      for (int i = 0; i < strip.count(); i++) {
        float gradient = g[i] * scale;
        m[i] = beta1 * m[i] + fresh1 * gradient;
        v[i] = beta2 * v[i] + fresh2 * gradient * gradient;
        float root = (float) Math.sqrt(v[i] * correction2) + epsilon;
        w[i] -= decay * w[i] + rate * (m[i] * correction1) / root;
      }
    }
  },

  /**
   * Divides by how much the gradient changes from step to step, where that is more than epsilon;
   * elsewhere it is SGD with momentum (Yue et al., "AGD", NeurIPS 2023).
   */
  AGD("agd", 0.1, 1e-14) {
    @Override
    void update(ParameterSlice strip, StepCoefficients factors, float decay) {
      float[] w = strip.w();
      float[] m = strip.m();
      float[] v = strip.v();
      float[] g = strip.g();
      final float scale = factors.scale();
      final float beta1 = factors.beta1();
      final float beta2 = factors.beta2();
      final float former = factors.former1();
      final float correction = factors.correction1();
      final float root = (float) Math.sqrt(1 / factors.correction2());
      final float least = factors.epsilon() * root;
      final float rate = factors.rate() * root * correction;
      float fresh1 = 1f - beta1;
      float fresh2 = 1f - beta2;
      for (int i = 0; i < strip.count(); i++) {
        float before = m[i] * former;
        m[i] = beta1 * m[i] + fresh1 * (g[i] * scale);
        float change = m[i] * correction - before;
        v[i] = beta2 * v[i] + fresh2 * change * change;
        w[i] -= decay * w[i] + rate * m[i] / Math.max((float) Math.sqrt(v[i]), least);
      }
    }
  },

  /**
   * Adam that makes elements or whole rows zero which do not pay, by what it divides by, too: the
   * proximal step of {@link Penalties}, and of weight decay.
   */
  ADAML("adaml", 1, 1e-8) {
    @Override
    double decay(double decay) {
      return decay / (1 + decay);
    }

    @Override
    void update(ParameterSlice strip, StepCoefficients factors, float decay) {
      float[] w = strip.w();
      float[] m = strip.m();
      float[] v = strip.v();
      float[] g = strip.g(); // becomes what Adam divides by
      final float scale = factors.scale();
      final float beta1 = factors.beta1();
      final float beta2 = factors.beta2();
      final float rate = factors.rate() * factors.correction1();
      final float bound = factors.rate() * factors.single();
      final float correction2 = factors.correction2();
      final float epsilon = factors.epsilon();
      float fresh1 = 1f - beta1;
      float fresh2 = 1f - beta2;
      for (int i = 0; i < strip.count(); i++) {
        float gradient = g[i] * scale;
        m[i] = beta1 * m[i] + fresh1 * gradient;
        v[i] = beta2 * v[i] + fresh2 * gradient * gradient;
        g[i] = (float) Math.sqrt(v[i] * correction2) + epsilon;
        float target = w[i] - rate * m[i] / g[i];
        float size = Math.max(0, Math.abs(target) - bound / (float) Math.sqrt(g[i]));
        w[i] = Math.copySign(size, target);
      }
      if (factors.rows() > 0 && strip.row() > 0) {
        for (int from = 0; from < strip.count(); from += strip.row()) {
          shrink(w, g, from, from + strip.row(), factors);
        }
      }
      for (int i = 0; i < strip.count(); i++) {
        w[i] -= decay * w[i];
      }
    }

    private void shrink(float[] w, float[] divisors, int from, int to, StepCoefficients factors) {
      double squares = 0;
      for (int i = from; i < to; i++) {
        squares += (double) w[i] * w[i] * divisors[i];
      }
      double norm = Math.sqrt(squares / (to - from)) / factors.rate();
      float share = norm > factors.rows() ? (float) (1 - factors.rows() / norm) : 0;
      for (int i = from; i < to; i++) {
        w[i] *= share;
      }
    }
  };

  private final String word;
  private final double rate;
  private final double epsilon;

  UpdateRule(String word, double rate, double epsilon) {
    this.word = word;
    this.rate = rate;
    this.epsilon = epsilon;
  }

  /** As users name it. */
  public String word() {
    return word;
  }

  static String[] words() {
    return Arrays.stream(values()).map(UpdateRule::word).toArray(String[]::new);
  }

  static UpdateRule of(String word) {
    return Arrays.stream(values()).filter(rule -> rule.word.equals(word)).findFirst().orElseThrow();
  }

  /** A good rate of learning, as a share of AdamW's. */
  double rate() {
    return rate;
  }

  /** A good one, see {@link AdamW.Config}. */
  double epsilon() {
    return epsilon;
  }

  /**
   * The share of a value that weight decay takes. Not what it leaves: as a float32 that is off by
   * so much that a hundred steps show it.
   *
   * @param decay times the rate of learning
   */
  double decay(double decay) {
    return decay;
  }

  /**
   * Values and moments of the next step; gradients may hold anything afterwards.
   *
   * @param decay share of the values that weight decay takes
   */
  abstract void update(ParameterSlice strip, StepCoefficients factors, float decay);
}
