"""As shared_draws.py, but Muster cannot tell from this script that it calls `muster.elastic`."""

import importlib

if __name__ == "__main__":
    loop = importlib.import_module("shared_draws")
    loop.muster.elastic(loop.train)
