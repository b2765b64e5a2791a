"""A run continues only the job that it began. Read `rule` first; `_before_script/muster_reads` and `_before_script/muster_inputs` supply the files."""
