/**
 * What to change of a run that lives, from what it was seen to do: {@link
 * dev.muster.planner.run.StepProfile} predicts its steps under other conditions, {@link
 * dev.muster.planner.run.WorldSizeAfterFailure} and {@link dev.muster.planner.run.Autopilot} decide
 * by them. Pure: who asks says the time.
 */
package dev.muster.planner.run;
