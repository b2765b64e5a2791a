/**
 * Pipeline-parallel schedules, as a list of tasks for each stage. The trainer executes the lists,
 * and a simulation in virtual time predicts their duration and memory. Pure values.
 */
package dev.muster.protocol.pipeline;
