"""Finds the state in a script's own Python objects, and carries it through a recovery.

`walker` is the one traversal, and takes each object apart by its class. Its subclasses decide what they keep:

- `graph` walks the script's objects once, when training begins; that is the *baseline*. A *node* is anything that can change, and a
  *slot* is a node's path with a key. `sweep` finds the slots that differ from the baseline, `copies` turns them into bytes, and
  `script_state` keeps those in the record of the rank.
- `whole` walks the variables of a rewritten loop, and `whole_copies` records all their values.
- `held` walks a value of a framework, such as a metric, which `packing` and `small_tensors` read only when it has changed.

`entries` follows edits within a long container, `late_folders` the folders that training makes, and `trial` loads a copy on trial.
`ownership` says which objects are not the script's, and `late_code` which of its functions a failed rank may have left unfinished.
Among the `loop_variables` of a `muster.elastic` loop, `outer_generators` are restored, and `unregistered` warns of other state.
"""
