/**
 * Ranks of Python scripts that are forked from a parent which has already imported what they will
 * import. The Python side is {@code python/muster/preload}.
 */
package dev.muster.worker.preload;
