/**
 * Finds the models in a checkpoint, and removes the prefixes of PyTorch's wrapper modules from
 * their keys. A script's pickle is parsed as inert data: no code runs.
 */
package dev.muster.state.model;
