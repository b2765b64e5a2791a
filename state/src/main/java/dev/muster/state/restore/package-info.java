/**
 * A state for any layout, from a state of any other: each tensor's box is filled from the boxes
 * that hold parts of it, be they in the memory of this host or in a checkpoint. Nothing is read
 * before all of it was found, and each byte is verified on its way to the target.
 *
 * <p>Reading order: {@link dev.muster.state.restore.StateSource}, {@link
 * dev.muster.state.restore.Restore}, {@link dev.muster.state.restore.Plan}. Knows no actors and no
 * groups.
 */
package dev.muster.state.restore;
