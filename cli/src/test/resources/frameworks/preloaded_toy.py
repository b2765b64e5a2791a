"""toy_script.py with imports that the preload parent can make, so that new processes start quickly."""

import torch._dynamo  # noqa: F401
import toy_script

toy_script.main([])
