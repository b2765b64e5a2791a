"""A run continues only the job that it began. Read `rule` first; `preload/muster_reads` and `preload/muster_inputs` supply the files."""
