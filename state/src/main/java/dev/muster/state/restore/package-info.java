/**
 * Restores a state in any layout from a state in any other layout: each tensor's box is filled from
 * the boxes that hold parts of it, be they in the memory of this host or in a checkpoint. Nothing
 * is read before all parts were found, and each byte is verified on its way to the target.
 *
 * <p>Reading order: {@link dev.muster.state.restore.StateSource}, {@link
 * dev.muster.state.restore.Restore}, {@link dev.muster.state.restore.Plan}. Knows no actors and no
 * groups.
 */
package dev.muster.state.restore;
