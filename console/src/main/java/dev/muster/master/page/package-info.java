/**
 * HTML building blocks for the dashboard and for reports: markup, style, number formats, the
 * timeline and the waterfall chart.
 */
package dev.muster.master.page;
