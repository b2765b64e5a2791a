/** TCP connections between hosts, plain or with mutual TLS. */
package dev.muster.collectives.line;
