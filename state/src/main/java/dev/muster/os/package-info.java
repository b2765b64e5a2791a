/** What workers and agents both need from the operating system: signals, libc, {@code /proc}. */
package dev.muster.os;
