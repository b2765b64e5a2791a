"""Muster's frames lie below the script's, and must not make a call of the script cost a page fault."""

import os
import subprocess
import sys

import pytest
from muster._walk.ownership import PACKAGE

CALLS = 200
SCRIPT = f"""
import resource

def layer():
    a = b = c = d = e = f = g = h = i = j = k = l = m = n = o = p = q = r = s = t = None

def faults():
    return resource.getrusage(resource.RUSAGE_THREAD).ru_minflt

def most_faults(depth):
    before = faults()
    for _ in range({CALLS}):
        layer()
    return max(faults() - before, most_faults(depth - 1) if depth else 0)

def train(run=None):
    print(most_faults(500))
"""


@pytest.mark.parametrize(
    ("launcher", "entry"),
    [(["-m", "muster._launch"], "train()"), ([], "import muster; muster.elastic(train, 'gloo')")],
    ids=["unchanged script", "muster.elastic"],
)
def test_a_call_at_any_depth_faults_no_page_in(tmp_path, launcher, entry):
    script = tmp_path / "train.py"
    script.write_text(SCRIPT + entry)
    environment = {**os.environ, "PYTHONPATH": os.path.dirname(os.path.normpath(PACKAGE))}
    done = subprocess.run([sys.executable, *launcher, str(script)], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert int(done.stdout) < CALLS // 2
