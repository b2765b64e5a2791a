"""Runs an unchanged script as a managed worker: `python -m muster._launch SCRIPT`, as the agent starts it under `--elastic`.

A process runs the script at most once. The *prelude* is the part before an adapter calls `adapters.train`, and only that call
is entered again in later groups. Whenever the script would have to run a second time, the process *retires*: it exits, and the
master starts a new one without counting a failure. So nothing of an earlier pass can be left in a library.

A process runs its prelude in one of three ways:

- *together* with all other ranks in their true group, which yields the `Record` that the other two ways depend on;
- *ahead*, as a spare, in a fake group and with a rank that it may never get;
- *alone*, as a replacement, in a fake group and with its true rank, while the survivors wait.
"""
