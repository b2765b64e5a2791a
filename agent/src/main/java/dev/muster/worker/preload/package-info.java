/**
 * Forks the ranks of Python scripts from a parent interpreter that has already imported their
 * modules. This package records the modules that a start imports, and decides when a parent is
 * created, replaced or abandoned. The Python side is {@code python/muster/preload}.
 *
 * <p>The parent starts with the rank's own command line and a {@code sitecustomize} module, which
 * Python imports before it reads the script. In that module the parent imports, waits and forks.
 * The child returns from that import, so {@code __main__}, tracebacks, {@code sys.flags} and {@code
 * spawn} are Python's own.
 *
 * <p>Exit codes, {@code getppid()} and {@code PR_SET_PDEATHSIG} need the agent as the parent
 * process, and the interpreter must be replaceable while ranks run. Ranks are therefore forked
 * twice, and the agent is a subreaper; {@code clone(CLONE_PARENT)} would bypass the fork handlers
 * of Python and glibc. A forked rank waits for the agent's permission, which it gets only if no
 * fallback process was started meanwhile, so timeouts can be short.
 *
 * <p>The modules come from an earlier start, because no static list follows lazy imports: with
 * PyTorch 2.13, DDP's first backward pass imports 800 more. A module is excluded, with its
 * importers, if importing it reads a per-rank variable, leaves threads or open files (a GPU's
 * included), or draws random numbers; reseeding would not undo values already derived. Exclusion
 * needs a new interpreter, so the result is cached.
 *
 * <p>What a script does before an import is read from its source, because one start shows neither
 * other ranks' branches nor a restart's. Constant environment variables and warnings filters are
 * applied in the parent and removed in the rank. Routine statements, such as printing, exclude only
 * libraries whose import does the same. Any other statement ends the preloading of unknown
 * libraries, while PyTorch, NumPy and the inspected frameworks stay preloaded through the usual
 * setup. The observed start adds variables that libraries set and changes to {@code sys.path}.
 *
 * <p>A parent is made after the first step of a managed script, and as soon as any other script
 * pauses in its imports. The parent adds later imports while it is idle, and imports at low
 * priority until a rank waits for it.
 *
 * <p>A spare imports the modules that a parent cannot share. It is the next process of one rank,
 * which is forked early and runs the script itself up to its first contact with anything outside
 * the process. It runs nothing twice and in no other order, so it needs none of the rules above.
 *
 * <p>Rejected: checking in the forked rank and restarting on a mismatch (side effects would happen
 * twice), and hiding modules until the script imports them (their patches would still apply).
 */
package dev.muster.worker.preload;
