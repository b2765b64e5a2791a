/**
 * The API for Java trainers: {@link Trainer}, {@link Step}, {@link NamedTensor} and {@link
 * Muster#train}. {@link NamedDataset} and {@link RangeSource} lease data by name, and {@link
 * RangeConsumer} does so for processes outside the group.
 */
package dev.muster.worker;
