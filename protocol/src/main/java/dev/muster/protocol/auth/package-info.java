/** Authenticates all connections. The only package of this module that collectives may use. */
package dev.muster.protocol.auth;
