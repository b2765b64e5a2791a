/**
 * Moves the blocks of a large state in parallel, as a Pekko stream. Only descriptions of blocks
 * flow through it; their bytes go straight between memory and the storage. No Pekko type appears in
 * a public signature, and a process that moves only small states loads none.
 *
 * <p>The AWS SDK's transfer manager would bring a second HTTP client, and does nothing for folders.
 */
package dev.muster.state.transfer;
