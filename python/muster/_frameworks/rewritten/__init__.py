"""Recovery in place for a training loop that a script writes itself, on Accelerate or Lightning Fabric.

Surviving ranks must be unwound to the start of the loop nest, and all ranks must then jump into its middle. So the nest is
found in the syntax tree (`nest`) and rewritten (`rewriting`). At run time `loop` commits a step right after the update, with
the variables that the rest of the loop reads (`liveness`, `variables`). The iterators of the `for` statements are such
variables too (`passes`).
"""
