"""AGD (Yue et al., "AGD: an Auto-switchable Optimizer using Stepwise Gradient Difference for Preconditioning Matrix",
NeurIPS 2023)."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Any

import torch

from .stepwise import Stepwise, check


class AGD(Stepwise):
    """An optimizer that preconditions with the difference between successive gradients.

    Start with a tenth of AdamW's learning rate, and `delta=1e-14` for Transformers.

    Args:
        delta: Below this difference, it acts as SGD with momentum.
        weight_decouple: Decay weights as AdamW does.
        fixed_decay: Decay independently of `lr`.
        amsgrad: Divide by the largest difference so far.
        clip: Bound on each update element, before `lr`.
    """

    def __init__(
        self,
        params: Iterable[Any],
        lr: float = 1e-3,
        betas: tuple[float, float] = (0.9, 0.999),
        delta: float = 1e-5,
        weight_decay: float = 0.0,
        weight_decouple: bool = True,
        fixed_decay: bool = False,
        amsgrad: bool = False,
        clip: float | None = None,
    ) -> None:
        check(lr=(lr, math.inf), beta1=(betas[0], 1), beta2=(betas[1], 1), delta=(delta, math.inf), weight_decay=(weight_decay, math.inf))
        self.kept = ("exp_avg", "exp_avg_diff_sq") + (("max_exp_avg_diff_sq",) if amsgrad else ())
        options = {"weight_decouple": weight_decouple, "fixed_decay": fixed_decay, "amsgrad": amsgrad, "clip": clip}
        super().__init__(params, {"lr": lr, "betas": betas, "delta": delta, "weight_decay": weight_decay, **options})

    def _update(
        self, parameter: torch.Tensor, gradient: torch.Tensor, state: dict[str, Any], group: dict[str, Any], number: int
    ) -> None:
        beta1, beta2 = group["betas"]
        rate, decay = float(group["lr"]), group["weight_decay"]
        if decay and not group["weight_decouple"]:
            gradient = gradient.add(parameter, alpha=decay)
        elif decay and rate:
            parameter.mul_(1 - (decay if group["fixed_decay"] else rate * decay))

        mean, square = state["exp_avg"], state["exp_avg_diff_sq"]
        former = mean / (1 - beta1 ** (number - 1)) if number > 1 else None
        mean.mul_(beta1).add_(gradient, alpha=1 - beta1)
        change = mean / (1 - beta1**number)
        if former is not None:
            change.sub_(former)
        square.mul_(beta2).addcmul_(change, change, value=1 - beta2)
        if group["amsgrad"]:
            square = torch.maximum(state["max_exp_avg_diff_sq"], square)
            state["max_exp_avg_diff_sq"].copy_(square)

        correction = math.sqrt(1 - beta2**number)
        update = mean / square.sqrt().clamp_(min=group["delta"] * correction)
        if group["clip"] is not None:
            update.clamp_(-group["clip"], group["clip"])
        if rate:
            parameter.add_(update, alpha=-rate * correction / (1 - beta1**number))
