/**
 * The rule that chooses the state from which a run resumes. Masters apply it to their groups, and
 * agents for the ranks that ask them.
 */
package dev.muster.protocol.resume;
