"""Finds the state in a script's own Python objects, and carries it through a recovery.

`graph` walks the objects once, when training begins; that is the *baseline*. A *node* is anything that can change, and a *slot*
is a node's path with a key. `sweep` finds the slots that differ from the baseline, `copies` turns them into bytes, and
`script_state` keeps those in the record of the rank. `ownership` says which objects are not the script's, and `late_code`
which of its functions a failed rank may have left unfinished. A `muster.elastic` loop is not walked: among its `loop_variables`,
`outer_generators` are restored, and `unregistered` warns of other state.
"""
