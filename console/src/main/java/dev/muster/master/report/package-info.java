/**
 * Writes a run's events, progress and result to the run folder, and exports recoveries as
 * OpenTelemetry traces.
 */
package dev.muster.master.report;
