"""Why no adapter follows a script that trains."""

from __future__ import annotations

import os
import sys
import traceback

NO_ADAPTER = "it trains neither through a framework that has an adapter nor through muster.elastic"
FRAMEWORKS = {"accelerate.accelerator": "Accelerate", "lightning.fabric.fabric": "Fabric", "lightning_fabric.fabric": "Fabric"}
LIBRARIES = ("muster.", "transformers.")  # whose calls of `backward` are not those of the script's loop


def reason_at_backward() -> str:
    """Looks at who has called the backward pass that is about to run on this thread."""
    framework = None
    for frame, line in traceback.walk_stack(sys._getframe()):
        module = str(frame.f_globals.get("__name__"))
        if module in FRAMEWORKS:
            framework = FRAMEWORKS[module]
        elif framework and not module.startswith(LIBRARIES):
            where = f"its backward pass through {framework} is in {os.path.basename(frame.f_code.co_filename)}:{line}"
            if module == "__main__":
                return f"{where}, but Muster has found no training loop on {framework} around it (muster.elastic takes any loop)"
            return f"{where}, outside the main script; decorate the function that runs the loop with @muster.training_loop"
        elif framework and module.startswith("transformers."):
            break
    return NO_ADAPTER
