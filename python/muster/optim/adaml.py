"""Adam that makes parameters zero which do not pay: with a penalty on each (lasso), and on each row of a matrix."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Any

import torch

from .stepwise import Stepwise, check


class AdamL(Stepwise):
    """AdamW with lasso and group lasso penalties, for sparse weights.

    Args:
        l1: Penalty on each element.
        l21: Penalty on each matrix row.
        adjust_l1: Scale `l1` by the root of Adam's denominator.

    Note:
        `l21` applies to a row's norm over the root of its length; rows below it become 0 as a whole. `adjust_l1` makes
        `l1` mean the same for all elements. Unlike in AdamW, weight decay divides by `1 + lr * weight_decay`.
    """

    kept = ("exp_avg", "exp_avg_sq")

    def __init__(
        self,
        params: Iterable[Any],
        lr: float = 1e-3,
        betas: tuple[float, float] = (0.9, 0.999),
        eps: float = 1e-8,
        weight_decay: float = 1e-2,
        l1: float = 0.0,
        l21: float = 0.0,
        adjust_l1: bool = True,
    ) -> None:
        check(lr=(lr, math.inf), beta1=(betas[0], 1), beta2=(betas[1], 1), eps=(eps, math.inf))
        check(weight_decay=(weight_decay, math.inf), l1=(l1, math.inf), l21=(l21, math.inf))
        penalties = {"weight_decay": weight_decay, "l1": l1, "l21": l21, "adjust_l1": adjust_l1}
        super().__init__(params, {"lr": lr, "betas": betas, "eps": eps, **penalties})

    def _update(
        self, parameter: torch.Tensor, gradient: torch.Tensor, state: dict[str, Any], group: dict[str, Any], number: int
    ) -> None:
        beta1, beta2 = group["betas"]
        rate = float(group["lr"])
        mean, square = state["exp_avg"], state["exp_avg_sq"]
        mean.mul_(beta1).add_(gradient, alpha=1 - beta1)
        square.mul_(beta2).addcmul_(gradient, gradient, value=1 - beta2)
        if not rate:
            return

        divisor = (square / (1 - beta2**number)).sqrt_().add_(group["eps"])
        # The result of Adam's own step, before penalties.
        # Those are on `divisor * target / rate`, so each is scaled to it here.
        target = parameter - rate / (1 - beta1**number) * mean / divisor
        if group["l1"]:
            bound = rate * group["l1"] * (divisor.rsqrt() if group["adjust_l1"] else divisor.reciprocal())
            target = target.sign() * (target.abs() - bound).clamp_(min=0)
        if group["l21"] and parameter.dim() > 1:
            norm = (target * divisor.sqrt() / rate).square().mean(dim=1, keepdim=True).sqrt_()
            target = torch.where(norm > group["l21"], target * (1 - group["l21"] / norm), torch.zeros_like(target))
        parameter.copy_(target / (1 + rate * group["weight_decay"]))
