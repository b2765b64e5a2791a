/**
 * The generic Pekko actor that hosts any core: {@code CoreShell} passes it messages and performs
 * its effects.
 */
package dev.muster.worker.actor;
