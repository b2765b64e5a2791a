/**
 * Values and identifiers that all modules share, such as {@link Generation}, {@link Group} and
 * {@link WorkerId}. This module depends on neither Pekko nor another module of Muster.
 */
package dev.muster.protocol;
