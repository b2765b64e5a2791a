/**
 * The bytes of the training state. A rank writes a {@code snapshot} in its host's memory. From
 * there {@code peer} copies it to another host over a {@code bulk} transport, and {@code persist}
 * writes it to {@code storage}. {@code restore} reads any of these copies. The master decides when
 * each happens.
 */
package dev.muster.state;
