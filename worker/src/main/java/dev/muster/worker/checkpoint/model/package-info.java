/** Finds the models in a checkpoint and names their tensors as a plain PyTorch module does. */
package dev.muster.worker.checkpoint.model;
