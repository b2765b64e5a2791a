"""What the scripts of this folder share. None of them imports Muster."""

import hashlib
import os
import signal

RANK = int(os.environ["RANK"])
ATTEMPT = int(os.environ["TORCHELASTIC_RESTART_COUNT"])


def die() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def digest(model) -> str:
    return hashlib.sha256(b"".join(parameter.detach().cpu().numpy().tobytes() for parameter in model.parameters())).hexdigest()
