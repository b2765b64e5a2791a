"""Runs the test suite for `.ci/run`: one build, then the classes of all chosen parts from one queue.

`parts`, `changes` and `schedule` decide, and touch no process. `build`, `workers` and `cgroups` act, `runner` connects the two,
`results` remembers, and `table` prints.
"""
