/** Subgroups of a group, built on the parent group's point-to-point messages. */
package dev.muster.collectives.sub;
