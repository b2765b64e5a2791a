/** Pages for people: markup, pictures, and how figures are written. */
package dev.muster.master.page;
