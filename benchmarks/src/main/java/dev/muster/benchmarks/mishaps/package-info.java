/**
 * {@code muster bench mishaps}: short real runs that meet ordinary mishaps and must lose no saved
 * work. A seed gives a {@code Plan}, a {@code MishapRun} carries it out and records {@code Fact}s,
 * and the pure {@code Oracles} judge the facts.
 */
package dev.muster.benchmarks.mishaps;
