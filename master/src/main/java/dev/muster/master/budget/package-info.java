/**
 * Classifies failures and charges them to the restart budget, and detects crash loops. Pure; each
 * verdict carries its reason.
 */
package dev.muster.master.budget;
