"""Python imports this module by itself, before it looks at the script, where Muster has put this folder before
all others in PYTHONPATH. The module removes itself, so that the script and its children do not see it, and
stands in for the `sitecustomize` that Python would have found otherwise.

MUSTER_PRELOAD says what this process is:
    learn:FILE      a rank, whose imports are written into the file
    parent:SOCKET   a parent, which performs the ranks' imports, and from which ranks are forked at the agent's command

MUSTER_HOOKS is set for ranks of an unmanaged command, in which Muster acts before the script runs (`_before_script`).
"""

import os
import sys

# Before 3.10, Python crashes at its end if the module `atexit` has been freed.
KEPT_MODULES = set(sys.modules) | ({"atexit"} if sys.version_info < (3, 10) else set())
FOLDER = os.path.dirname(os.path.abspath(__file__))
BEFORE_SCRIPT = os.path.join(os.path.dirname(FOLDER), "_before_script")


def withdraw() -> None:
    """Python looks for modules where it would have without Muster; so do processes that the script starts."""
    sys.path[:] = [folder for folder in sys.path if os.path.abspath(folder) not in (FOLDER, BEFORE_SCRIPT)]
    for folder in (FOLDER, BEFORE_SCRIPT):
        sys.path_importer_cache.pop(folder, None)
    for name in set(sys.modules) - KEPT_MODULES | {"sitecustomize"}:
        del sys.modules[name]
    folders = os.environ.get("PYTHONPATH", "").split(os.pathsep)
    others = [folder for folder in folders if os.path.abspath(folder) != FOLDER]
    if others != folders:
        os.environ.pop("PYTHONPATH", None)
        if others:
            os.environ["PYTHONPATH"] = os.pathsep.join(others)


def begin_rank(spare: "muster_parent.Spare | None" = None) -> None:
    try:
        when_rank = spare.when_rank if spare else lambda action: action()
        if hooks and muster_hooks.begin(hooks, FOLDER, when_rank):
            when_rank(begin_attempt)
        if spare and spare.form:
            sys.modules["muster_spare"] = spare  # `muster._launch` takes the spare from there
        elif spare:
            spare.begin(resumes)
    except BaseException:
        if spare:  # otherwise Python would run the script, concurrently with the rank
            sys.excepthook(*sys.exc_info())
            os._exit(1)
        raise


def begin_attempt() -> None:
    muster_attempts.begin(hooks.partition(":")[2], int(os.environ.get("MUSTER_GENERATION", "1")), muster_hooks.when_imported)
    muster_launchers.begin(muster_hooks.when_imported)
    if resumes:
        add_resume_arguments()


def add_resume_arguments() -> None:
    if os.getsid(0) == os.getpid():
        is_first_of_node = os.environ["LOCAL_RANK"] == "0"
        muster_resume.begin(hooks.partition(":")[2], is_first_of_node, muster_store.of_unmanaged_rank, muster_attempts.note_resumable)
    elif os.environ["RANK"] == "0":  # a shell may run several scripts, and only one of them takes the arguments
        print(f"muster: --resume-args does not apply to {sys.argv[0]}, a child of the rank; if it trains, start it with exec", file=sys.stderr)


role, _, place = os.environ.pop("MUSTER_PRELOAD", "").partition(":")
hooks = os.environ.pop("MUSTER_HOOKS", "") if sys.version_info >= (3, 8) else ""
if hooks:
    sys.path.insert(0, BEFORE_SCRIPT)
    import muster_attempts
    import muster_hooks
    import muster_launchers

    KEPT_MODULES.add("io")  # the hooks wrap its `open`, and newer Pythons do not load it at their start
resumes = bool(hooks) and "MUSTER_RESUME_ARGS" in os.environ
if resumes:
    import muster_resume
    import muster_store

    KEPT_MODULES |= {name for name in sys.modules if not name.startswith("muster_")}  # not every standard module can be loaded twice
if role == "parent":
    import muster_parent

    withdraw()
    try:
        muster_parent.serve(place, FOLDER)  # returns in ranks alone
    finally:  # `serve` raises the error of the user's `sitecustomize`
        begin_rank(muster_parent.spare)
else:
    learns = role == "learn" and sys.version_info >= (3, 8)
    if learns:
        import muster_ending
        import muster_learning
        import muster_stack
    withdraw()
    if learns:
        muster_ending.begin()
        muster_stack.begin()
        muster_learning.begin(place)
    begin_rank()
    import sitecustomize  # noqa: F401  # the user's or the system's module; Python ignores the ImportError if there is none
