/**
 * The built-in GPT on JavaCPP PyTorch: the whole model ({@link GptModel}), or the shard of one rank
 * under model parallelism ({@link GptStage}).
 */
package dev.muster.trainer.gpt;
