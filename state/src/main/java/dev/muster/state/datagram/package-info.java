/**
 * UDP segmentation and receive offload (GSO and GRO) for the channel endpoints of Aeron's media
 * driver, so that one system call moves many datagrams.
 */
package dev.muster.state.datagram;
