/**
 * Membership of a multi-node run: its certificate authority (CA), the certificates of its
 * processes, and the join tokens with which a host obtains a certificate.
 */
package dev.muster.protocol.tls;
