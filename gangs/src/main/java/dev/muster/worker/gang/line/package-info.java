/**
 * What travels between the process of islands and those of their hosts: messages over a Unix
 * socket, values of users in them or in files beside them. Knows no actors.
 */
package dev.muster.worker.gang.line;
