/**
 * The built-in trainers: a byte-level GPT on JavaCPP PyTorch, whole or model-parallel, and a small
 * model in plain Java.
 *
 * <p>{@code ReferenceTrainers} reads the settings and picks one. {@code LanguageModelTrainer} holds
 * a whole model on each rank; {@code ModelParallelTrainer} holds a shard of it, under model
 * parallelism, ZeRO 2 and 3 or offload. docs/guides/parallelism.md describes the settings.
 */
package dev.muster.trainer;
