/** Carries out a run's orders to Slurm or Kubernetes, which {@code master.supply} decides. */
package dev.muster.master.scheduler;
