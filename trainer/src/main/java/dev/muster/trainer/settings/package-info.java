/** Typed access to a job's {@code worker.settings}, which rejects unknown keys. */
package dev.muster.trainer.settings;
