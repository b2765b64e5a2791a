"""The private names of CPython that Muster relies on. Python has no public way to run a script as it does itself, or to look at a
thread from outside. The names are not probed at the start: a test probes them on each Python that runs the tests."""

NAMES = (
    "sys:_getframe",
    "sys:_current_frames",
    "os:_exit",
    "os:environ._data",
    "atexit:_run_exitfuncs",
    "threading:_shutdown",
    "multiprocessing.spawn:_main",  # which sets `_inheriting` on the current process
    # Preload imports the native modules, since their wrappers would load others that the script has not asked for.
    "_ast",
    "_io",
    "_signal",
    "_socket",
    "_posixsubprocess",  # a spare stops at its calls
    "_collections_abc",
    "_frozen_importlib:_load_unlocked",
    *("_abc", "_csv"),  # their objects belong to a process
    "logging:_startTime",
    "random:_urandom",
    "tempfile:_get_default_tempdir",
    "tempfile:TemporaryDirectory._finalizer",
    "warnings:_filters_mutated",
)

# Attributes that an object has only for a while, so that no probe finds them.
TRANSIENT = ("multiprocessing.process:BaseProcess._inheriting", "importlib.machinery:ModuleSpec._initializing")

# A spare only compares these with the names of called functions and their modules. Not every Python has them.
COMPARED = ("_sqlite3", "posixpath:_joinrealpath")

# Symbols of the C++ runtime and of the interpreter.
NATIVE = ("_ZSt13set_terminatePFvvE", "_PyRuntime")
