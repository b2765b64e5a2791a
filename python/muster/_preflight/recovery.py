"""The best recovery that a script can get. Pure. Only the run sees the script's objects, so it may choose a slower level."""

from __future__ import annotations

from typing import NamedTuple

from .._launch import usage
from .libraries import REMEDY

IN_PLACE = "in place"
FROM_MEMORY = "all ranks restart and resume from memory"
FROM_CHECKPOINT = "all ranks restart from the script's own checkpoint"
CAVEAT = "judged by the source: the run prints its choice at the first step"


class Finding(NamedTuple):
    """As the Java record of this name."""

    subject: str
    verdict: str
    detail: str


def predict(framework: str | None, feature: str | None, obstacle: str | None, is_elastic: bool) -> Finding:
    """obstacle: a private name that the libraries lack"""
    return Finding("recovery", *_judged(framework, feature, obstacle, is_elastic))


def _judged(framework: str | None, feature: str | None, obstacle: str | None, is_elastic: bool) -> tuple[str, str]:
    if framework is None:
        return "WARN", f"{FROM_CHECKPOINT}, because its source shows no framework; wrap its loop in muster.resumable to resume from memory"
    if framework == usage.DEEPSPEED:
        return "WARN", f"{FROM_CHECKPOINT}; wrap the loader in muster.deepspeed.steps to resume from memory"
    if obstacle:
        return "WARN", f"all ranks restart, because {obstacle}; {REMEDY}"
    if framework == usage.MEGATRON_BRIDGE:
        return "OK", f"{FROM_MEMORY}, unless Megatron Bridge has a setting such as peft or an external data loader ({CAVEAT})"
    if framework in (usage.DEEPSPEED_STEPS, usage.TORCHTITAN, usage.MEGATRON, usage.RESUMABLE):
        return "OK", f"{FROM_MEMORY} ({CAVEAT})"
    if feature and framework in usage.LOOPS:
        return "WARN", f"{FROM_CHECKPOINT}, because it uses {feature} in a loop of its own; save often, and resume in the script"
    if feature and framework != usage.ELASTIC:
        return "OK", f"{FROM_MEMORY}, because the script uses {feature} ({CAVEAT})"
    if not is_elastic:
        restart = FROM_MEMORY if framework in (usage.TRAINER, *usage.LIGHTNING) else "all ranks restart"
        return "WARN", f"{restart}; add --elastic to recover in place"
    return "OK", IN_PLACE if framework == usage.ELASTIC else f"{IN_PLACE} ({CAVEAT})"
