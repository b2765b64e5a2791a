"""A rank's reports when repeated work differs from the first time."""

from __future__ import annotations

from pathlib import Path

from .._agent.connection import Connection
from .._state.notes import Notes
from .._state.rankplan import STATE_LOST
from .marks import Verdict

DATA_DIFFERS, LOSS_DIFFERS, WRONG_SIZE = "data-differs", "loss-differs", "wrong-size"  # as in the Java class Anomaly
OWN_PARTS = "each rank reads its own part of a stream, and another world size would omit and repeat samples of this epoch"
AUGMENTED = "after the recovery the samples are the same as the first time, but their random augmentation differs"
SEED = "Seed each shuffle of the data, and derive its order only from that seed and the epoch"
RESTORE = "Save the position in the data with the checkpoint, as a StatefulDataLoader can, and seed each shuffle"


class Findings:
    """Any rank may report. The texts name no rank, so that the master shows each text once."""

    def __init__(self, agent: Connection, generation: int) -> None:
        self._agent, self._generation = agent, generation

    def batches(self, verdict: Verdict, step: int, samples: int, advice: str) -> None:
        """step: the last step before the batches that were compared
        samples: the number that all ranks had trained on in this epoch; 0 if not known"""
        if verdict is Verdict.AUGMENTED:
            self.say(AUGMENTED)
        elif verdict is Verdict.DIFFERENT:
            extent = f"up to {samples:,} samples" if samples else "the samples that were trained on"
            text = f"after step {step} the data is not in the order of the first time, so in this epoch {extent} may be repeated"
            self._report(DATA_DIFFERS, step, f"{text}, and as many missed. {advice}", {})

    def samples(self, step: int, text: str) -> None:
        """Samples are known to be repeated or omitted."""
        self._report(DATA_DIFFERS, step, text, {})

    def wrong_size(self, step: int, world_size: int) -> None:
        """The master ends this group, and forms later groups only of that size."""
        self._report(WRONG_SIZE, step, OWN_PARTS, {"worldSize": str(world_size)})

    def loss(self, step: int, first: float, again: float, is_exact: bool = False) -> None:
        """is_exact: Muster has restored all state that it knows of, so the result is in doubt"""
        text = (
            f"step {step} was redone, and its loss is not that of the first time, so the result can differ from an undisturbed run's."
            " The script may have random numbers or other state that the recovery has not restored"
        )
        self._report(STATE_LOST if is_exact else LOSS_DIFFERS, step, text, {"firstLoss": f"{first:.6g}", "loss": f"{again:.6g}"})

    def say(self, line: str) -> None:
        """Shows the line once on each host."""
        if Notes(Path(self._agent.welcome["controlPage"]).parent).is_news(line):
            self._agent.link.send("tuned", text=line)

    def _report(self, kind: str, step: int, text: str, evidence: dict[str, str]) -> None:
        place = {"generation": self._generation, "step": step, "soundStep": step}
        self._agent.link.send("anomaly", kind=kind, ranks=[], text=text, evidence=evidence, **place)
