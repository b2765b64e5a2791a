/**
 * {@code muster bench frameworks}: unchanged scripts of training frameworks through kills. The
 * scripts are resources of this package; their {@code probe.py} records steps and makes the kills.
 */
package dev.muster.benchmarks.frameworks;
