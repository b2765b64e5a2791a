"""WSAM (Yue et al., "Sharpness-Aware Minimization Revisited: Weighted Sharpness as a Regularization Term", KDD 2023)."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Any

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from .._data.batch_norms import is_batch_norm
from .stepwise import check


class WSAM(torch.optim.Optimizer):
    """Weighted sharpness-aware minimization: `step(closure)` runs forward and backward twice.

    Args:
        model: The model, with its DDP wrapper.
        base: The inner optimizer; pass that to `run.restore`.
        rho: Perturbation radius.
        gamma: Weight of the sharpness, below 1; 0.5 is SAM.
        adaptive: Scale the perturbation by each parameter.
        decouple: Apply the sharpness after the inner step.
        max_norm: Clip both gradient norms.

    Note:
        With the DDP wrapper, each rank perturbs the weights by its own gradient. `gamma=0` is the inner optimizer alone.
        A step looks like this::

            optimizer = muster.optim.WSAM(model, torch.optim.AdamW(model.parameters()))

            def closure():
                loss = loss_of(model(x), y)
                loss.backward()
                return loss

            optimizer.step(closure)
    """

    def __init__(
        self,
        model: torch.nn.Module,
        base: torch.optim.Optimizer,
        rho: float = 0.05,
        gamma: float = 0.9,
        eps: float = 1e-12,
        adaptive: bool = False,
        decouple: bool = True,
        max_norm: float | None = None,
    ) -> None:
        check(gamma=(gamma, 1), rho=(rho, float("inf")))
        self._model, self._base = model, base
        self._rho, self._eps, self._adaptive = rho, eps, adaptive
        self._alpha, self._decouple, self._max_norm = gamma / (1 - gamma), decouple, max_norm
        super().__init__([dict(group) for group in base.param_groups], dict(base.defaults))
        self._share()

    def _share(self) -> None:
        """Learning rates that a scheduler sets here are those of the inner optimizer."""
        self.param_groups, self.state = self._base.param_groups, self._base.state

    def state_dict(self) -> dict[str, Any]:
        """Returns the state of the inner optimizer. WSAM has none of its own."""
        return self._base.state_dict()

    def load_state_dict(self, state_dict: dict[str, Any]) -> None:
        self._base.load_state_dict(state_dict)
        self._share()

    @torch.no_grad()
    def step(self, closure: Callable[[], Any] | None = None) -> Any:  # type: ignore[override]
        """closure: runs the model forward and backward, and returns the loss. It is called twice, each time without
        gradients; what is there before is not used.

        Returns the loss of the first call."""
        if closure is None:
            raise ValueError("WSAM runs the model twice: call step(closure)")
        self.zero_grad(set_to_none=True)
        with self._alone(), torch.enable_grad():
            loss = closure()
        used = [parameter for parameter in self._parameters() if parameter.grad is not None]
        here = [_gradient(parameter).clone() for parameter in used]
        with self._elsewhere(used, here), _statistics_kept(self._model), torch.enable_grad():
            self.zero_grad(set_to_none=True)
            closure()
        self._average(here)
        there = [torch.zeros_like(parameter) if parameter.grad is None else parameter.grad for parameter in used]
        self._clip(here)
        self._clip(there)
        self._apply(used, here, there)
        return loss

    def _parameters(self) -> Iterator[torch.Tensor]:
        for group in self.param_groups:
            yield from group["params"]

    def _alone(self) -> contextlib.AbstractContextManager[Any]:
        """Each rank looks around from its own samples."""
        return self._model.no_sync() if isinstance(self._model, DistributedDataParallel) else contextlib.nullcontext()

    @contextlib.contextmanager
    def _elsewhere(self, used: list[torch.Tensor], gradients: list[torch.Tensor]) -> Iterator[None]:
        """At the worst place; back at the same bits after it, also when a group ends meanwhile."""
        home = [parameter.clone() for parameter in used]
        scaled = [g * p.abs() if self._adaptive else g for p, g in zip(used, gradients)]
        scale = self._rho / (_norm(scaled) + self._eps)
        for parameter, gradient in zip(used, gradients):
            way = gradient * parameter.square() if self._adaptive else gradient
            parameter.add_(way * scale)
        try:
            yield
        finally:
            with torch.no_grad():
                for parameter, value in zip(used, home):
                    parameter.copy_(value)

    def _average(self, gradients: list[torch.Tensor]) -> None:
        """Over the ranks, which is done for the second pass by its backward."""
        if isinstance(self._model, DistributedDataParallel):
            group = self._model.process_group
            works = [dist.all_reduce(gradient, group=group, async_op=True) for gradient in gradients]
            for work, gradient in zip(works, gradients):
                work.wait()
                gradient.div_(dist.get_world_size(group))

    def _clip(self, gradients: list[torch.Tensor]) -> None:
        if self._max_norm is not None:
            factor = min(1.0, self._max_norm / (_norm(gradients) + 1e-6))
            for gradient in gradients:
                gradient.mul_(factor)

    def _apply(self, used: list[torch.Tensor], here: list[torch.Tensor], there: list[torch.Tensor]) -> None:
        sharpness = [other - own for own, other in zip(here, there)]
        for parameter, own, more in zip(used, here, sharpness):
            parameter.grad = own if self._decouple else own.add(more, alpha=self._alpha)
        self._base.step()
        if self._decouple:
            rates = {parameter: float(group["lr"]) for group in self.param_groups for parameter in group["params"]}
            for parameter, more in zip(used, sharpness):
                parameter.add_(more, alpha=-rates[parameter] * self._alpha)


def _gradient(parameter: torch.Tensor) -> torch.Tensor:
    assert parameter.grad is not None
    return parameter.grad


def _norm(tensors: list[torch.Tensor]) -> float:
    """Returns the L2 norm of all tensors together, also if they are sharded across ranks."""
    total = 0.0
    for tensor in tensors:
        square = tensor.square().sum()
        total += float(square.full_tensor() if hasattr(square, "full_tensor") else square)
    return total**0.5


@contextlib.contextmanager
def _statistics_kept(model: torch.nn.Module) -> Iterator[None]:
    """What batch normalisation remembers is of where the model is, not of the other place."""
    buffers = [buffer for module in model.modules() if is_batch_norm(module) for buffer in module.buffers()]
    before = [buffer.clone() for buffer in buffers]
    try:
        yield
    finally:
        with torch.no_grad():
            for buffer, value in zip(buffers, before):
                buffer.copy_(value)
