/**
 * Programs of several stages on islands of devices: who may compute when. Pure cores and their
 * messages; {@code worker.gang.threads} plays them with actors and threads.
 */
package dev.muster.worker.gang;
