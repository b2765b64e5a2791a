/**
 * Predicts what a training takes before it starts: {@link dev.muster.planner.TransformerSpec} and
 * {@link dev.muster.planner.ClusterSpec} say what is trained on what, {@link
 * dev.muster.planner.Layout} how it is cut, {@link dev.muster.planner.Memory} whether it fits,
 * {@link dev.muster.planner.StepTime} how long a step takes, and {@link dev.muster.planner.Search}
 * which layout is best. Pure; reads nothing but its own tables.
 */
package dev.muster.planner;
