"""The link to the node agent: messages, the control page, signals and the phase of the main thread."""
