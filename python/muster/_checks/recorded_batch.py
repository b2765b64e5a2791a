"""One call of a DDP wrapper's module, in a form in which any rank can repeat it without a trace in its own training."""

from __future__ import annotations

import contextlib
import io
import pickle
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import torch
from torch.nn.parallel import distributed

from .._state.rng import Defaults


class RecordedBatch(NamedTuple):
    """tensors: the arguments and the module's buffers, as `torch.save` writes them
    device: on which they were
    modes: whether each layer was training
    autocast: its dtype, or None
    generators: the pickled states of the default generators
    """

    tensors: bytes
    device: str
    modes: list[bool]
    autocast: torch.dtype | None
    generators: bytes

    @staticmethod
    def of(module: torch.nn.Module, arguments: tuple[Any, ...], named: dict[str, Any]) -> RecordedBatch:
        """Call it just before the module."""
        device, file = device_of(module), io.BytesIO()
        buffers = [dict(layer._buffers) for layer in module.modules()]
        # Without the copy, a slice of a dataset would be saved with all of that dataset.
        torch.save(_converted(lambda tensor: tensor.detach().clone(), (arguments, named, buffers)), file)
        modes = [layer.training for layer in module.modules()]
        return RecordedBatch(file.getvalue(), str(device), modes, _autocast(device), Defaults(device).pickled())

    def compute(self, wrapper: Any) -> torch.Tensor:
        """Returns the fingerprint of a forward and a backward pass on this rank's device."""
        device = device_of(wrapper.module)
        arguments, named, buffers = self._load(device)
        with self._borrowed(wrapper.module, self.modes, buffers), _autocasting(device, self.autocast):
            return _fingerprint(wrapper.module, wrapper._run_ddp_forward(*arguments, **named))

    def compute_twice(self, module: torch.nn.Module) -> list[torch.Tensor]:
        """Returns fingerprints from this rank's device and from the CPU in double precision. Both are computed in evaluation
        mode, since the two would draw different random numbers."""
        device, fingerprints = device_of(module), []
        for is_reference in (False, True):
            convert = _as_reference if is_reference else lambda tensor: tensor
            arguments, named, buffers = _converted(convert, self._load(device))
            with self._borrowed(module, [False] * len(self.modes), buffers, convert), _autocasting(device, None):
                fingerprints.append(_fingerprint(module, module(*arguments, **named)))
        return fingerprints

    def _load(self, device: torch.device) -> Any:
        """The record comes from a rank of this run, and was authenticated."""
        return torch.load(io.BytesIO(self.tensors), map_location={self.device: str(device)}, weights_only=False)

    @contextlib.contextmanager
    def _borrowed(
        self, module: torch.nn.Module, modes: list[bool], buffers: list[Any], convert: Callable[[Any], Any] = lambda tensor: tensor
    ) -> Iterator[None]:
        """Gives the module the recorded state, and afterwards all attributes, buffers and generators that it had."""
        layers, generators = list(module.modules()), Defaults(device_of(module))
        before = [(own, dict(own)) for layer in layers for own in (vars(layer), layer._buffers, layer._parameters)]
        drawn = generators.state_dict()
        try:
            parameters = {parameter: convert(parameter) for parameter in module.parameters()}
            for layer, mode, recorded in zip(layers, modes, buffers):
                layer.training = mode
                layer._buffers.update(recorded)
                layer._parameters.update({name: parameters[p] for name, p in layer._parameters.items() if p is not None})
            generators.load_state_dict(pickle.loads(self.generators))
            with torch.enable_grad():
                yield
        finally:
            generators.load_state_dict(drawn)
            for own, entries in before:
                own.update(entries)  # The dictionaries are never empty, since a snapshot may be reading them.
                for name in own.keys() - entries.keys():
                    del own[name]


def device_of(module: torch.nn.Module) -> torch.device:
    """That of its first parameter."""
    return next(module.parameters()).device


def _converted(convert: Callable[[torch.Tensor], torch.Tensor], nested: Any) -> Any:
    from torch.utils._pytree import tree_map

    return tree_map(lambda leaf: convert(leaf) if isinstance(leaf, torch.Tensor) else leaf, nested)


def _as_reference(tensor: torch.Tensor) -> torch.Tensor:
    copy = tensor.detach().to("cpu", torch.float64 if tensor.is_floating_point() else tensor.dtype)
    return copy.requires_grad_(tensor.requires_grad)


def _autocast(device: torch.device) -> torch.dtype | None:
    if hasattr(torch, "get_autocast_dtype"):  # from PyTorch 2.4 on
        return torch.get_autocast_dtype(device.type) if torch.is_autocast_enabled(device.type) else None
    if device.type == "cuda":
        return torch.get_autocast_gpu_dtype() if torch.is_autocast_enabled() else None
    return torch.get_autocast_cpu_dtype() if torch.is_autocast_cpu_enabled() else None


def _autocasting(device: torch.device, dtype: torch.dtype | None) -> Any:
    return torch.autocast(device.type, dtype=dtype, enabled=dtype is not None, cache_enabled=False)


def _fingerprint(module: torch.nn.Module, returned: Any) -> torch.Tensor:
    """The loss is the script's, so any dense function of the outputs stands in for its gradient. `autograd.grad` neither writes
    `.grad` nor calls DDP's reducer."""
    outputs = [tensor for tensor in distributed._find_tensors(returned) if tensor.requires_grad]
    parameters = [parameter for parameter in module.parameters() if parameter.requires_grad]
    with _autocasting(device_of(module), None):
        gradients = torch.autograd.grad(outputs, parameters, [output.detach().cos() for output in outputs], allow_unused=True)
    return torch.stack([_row(tensor) for tensor in (*outputs, *gradients)])


def _row(tensor: torch.Tensor | None) -> torch.Tensor:
    if tensor is None:
        return torch.zeros(2, dtype=torch.float64, device="cpu")
    values = tensor.detach()._values() if tensor.is_sparse else tensor.detach()
    return torch.stack([torch.linalg.vector_norm(values, dtype=torch.float64), values.sum(dtype=torch.float64)]).cpu()
