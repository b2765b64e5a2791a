/** A small language model in plain Java, with bit-identical results on every machine. */
package dev.muster.trainer.mlp;
