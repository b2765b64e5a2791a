/**
 * The built-in trainers: a byte-level GPT on JavaCPP PyTorch, whole or model-parallel, and a small
 * model in plain Java.
 */
package dev.muster.trainer;
