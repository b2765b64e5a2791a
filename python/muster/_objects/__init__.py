"""Finds the state in a script's own Python objects, and carries it through a recovery.

`walker` is the one traversal, and takes each object apart by its class. Its subclasses decide which objects to keep:

- `graph` walks the script's objects once, when training begins; that is the *baseline*. A *node* is an object that can change, and a
  *state slot* (`Slot`) is a node's path with a key. `sweep` finds the state slots that differ from the baseline, `copies` turns their
  values into bytes, and `script_state` keeps the bytes in the record of the rank.
- `whole` walks the variables of a rewritten loop, and `whole_copies` records all their values.
- `held` walks a value of a framework, such as a metric, which `packing` and `small_tensors` read only when it has changed.

`entries` follows edits within a long container, `late_folders` the folders that training makes, and `load_check` test-loads a copy.
`read_counters` finds the numbers that reading data changes.
`ownership` says which objects are not the script's, and `late_code` which of the script's functions a failed rank may have left unfinished.
Among the `loop_variables` of a `muster.elastic` loop, `outer_generators` are restored, and `unregistered` reports other state.
"""
