/**
 * The dashboard of a run, live and after its end: one model, and the page rendered from it.
 *
 * <p>A request to replace a rank names the generation that the page showed, and is refused if
 * another one trains by then. {@code report.html} has no scripts, fetches nothing, and includes the
 * last output of lost ranks. A report that cannot be written is logged and does not change how the
 * run ends. A GPU's newest Xid is shown only where its agent may read the kernel's log.
 */
package dev.muster.master.console;
