"""What a rank has logged and accumulated in this epoch: `self.log`, TorchMetrics, and the values that callbacks monitor."""

from __future__ import annotations

import dataclasses
import itertools
import pickle
from collections.abc import Hashable
from operator import attrgetter
from typing import Any, Callable

import torch

from ..._objects import packing
from ..._objects.copies import VALUE_BYTES_MAX
from ..._objects.held import ChangeDetector, Held
from ..._objects.ownership import PLAIN
from ..._objects.packing import Packer
from ..._objects.small_tensors import SmallTensors
from ..._state import records
from .package import Package

RESULT_TENSORS = ("value", "cumulated_batch_size", "_forward_cache", "_computed")
RESULT_FIELDS = (*RESULT_TENSORS, "is_tensor", "has_reset", "_update_count")
CONNECTOR = ("_callback_metrics", "_logged_metrics", "_progress_bar_metrics", "_first_loop_iter", "_current_fx")
JOINS = {"dim_zero_sum": torch.add, "dim_zero_max": torch.maximum, "dim_zero_min": torch.minimum}

Pack = Callable[[Any, Any], Any]  # as `Packer.pack`


class Metrics:
    """The metrics of this rank. The results of a validation need no record, because one that is cut short begins again.

    incomplete: after `load`, the names of the metrics that lack some of their updates
    """

    def __init__(self, package: Package, trainer: Any, packer: Packer) -> None:
        from torchmetrics import Metric  # it comes with Lightning

        self._stock = package.part("trainer.connectors.logger_connector.result")
        self._trainer, self._packer = trainer, packer
        self._results = trainer.fit_loop.epoch_loop._results
        self._settings: dict[str, tuple[Any, ...]] = {}
        modules = trainer.lightning_module.named_modules()
        self._metrics = {name: module for name, module in modules if isinstance(module, Metric)}
        self._small, self._detector = SmallTensors(), ChangeDetector()
        self._pickled: Any = None
        self.incomplete: list[str] = []

    def objects(self) -> list[Any]:
        return list(self._metrics.values())

    def why_too_large(self) -> str | None:
        """Called after the first batch. A metric with a list, such as AUROC, is taken to grow as much in each batch of the epoch."""
        for name, metric in self._metrics.items():
            for value in (getattr(metric, key) for key in metric._defaults if metric._update_count):
                if Held(value).size * (self._trainer.num_training_batches if isinstance(value, list) and value else 1) > VALUE_BYTES_MAX:
                    return f"the metric `{name}` gathers over {VALUE_BYTES_MAX >> 10} KiB in an epoch, which is too much to record in each step"
        return None

    def read_ahead(self) -> None:
        """A backward pass on a GPU follows, in which a record is written."""
        for other in self._small.read_ahead(self._held()):
            if type(other) not in PLAIN:
                packing.read_ahead(other)

    def pickled(self) -> Any:
        """Is unpickled, and deep-copied, as `state`. Most of a step's records find the same one."""
        if self._detector.has_changed(self._held()) or self._pickled is None:
            self._pickled = None  # in case of an error
            self._pickled = records.Call(pickle.loads, records.dumps(self.state()))
        return self._pickled

    def _held(self) -> list[Any]:
        """All names and values of which `state` is made."""
        held = [*self._results]
        for result in self._results.values():
            held += map(vars(result).get, RESULT_FIELDS)
        for metric in self._metrics.values():
            held += map(getattr, itertools.repeat(metric), _fields(metric))
        for value in attrgetter(*CONNECTOR)(self._trainer._logger_connector):
            held += (*value, *value.values(), None) if isinstance(value, dict) else (value,)
        return held

    def state(self) -> dict[str, Any]:
        small, connector = self._small.pack(self._held()), self._trainer._logger_connector

        def pack(key: Hashable, value: Any) -> Any:
            return small.get(id(value)) or self._packer.pack(key, value)

        return {
            "results": {key: self._result(key, result, pack) for key, result in self._results.items()},
            "metrics": {
                name: {key: pack(("metric", name, key), getattr(metric, key)) for key in _fields(metric)}
                for name, metric in self._metrics.items()
            },
            "connector": {name: _each(name, getattr(connector, name), pack) for name in CONNECTOR},
        }

    def _result(self, key: str, result: Any, pack: Pack) -> tuple[Any, ...]:
        if key not in self._settings:
            meta, sync = result.meta, result.meta.sync
            fields = {field.name: getattr(meta, field.name) for field in dataclasses.fields(meta) if field.name != "_sync"}
            fields["reduce_fx"] = meta.reduce_fx.__name__
            self._settings[key] = fields, {"_should": sync.should, "_op": sync.op, "rank_zero_only": sync.rank_zero_only}
        held = vars(result)
        tensors = {name: pack((key, name), held[name]) for name in RESULT_TENSORS if isinstance(held.get(name), torch.Tensor)}
        return self._settings[key], result.is_tensor, result.has_reset, result._update_count, tensors

    def load(self, state: dict[str, Any]) -> list[str]:
        """Returns the names of what is lost."""
        trainer = self._trainer
        lost = [name for name, saved in state["metrics"].items() if name in self._metrics and not self._load_metric(name, saved)]
        self.incomplete = [name for name in lost if state["metrics"][name].get("_update_count")]
        trainer.fit_loop.epoch_loop.val_loop._results.clear()
        trainer.fit_loop.epoch_loop.val_loop._results.dataloader_idx = None
        self._results.clear()
        self._results.update({key: self._built(*saved) for key, saved in state["results"].items()})
        for name, packed in state["connector"].items():
            setattr(trainer._logger_connector, name, packing.unpack(packed))
        return lost

    def _load_metric(self, name: str, saved: dict[str, Any]) -> bool:
        metric = self._metrics[name]
        metric._is_synced, metric._cache, metric._computed = False, None, None  # it may have been cut short in a collective
        metric._to_sync, metric._should_unsync = metric.sync_on_compute, True
        try:
            for key, packed in saved.items():
                large = packing.is_ticket(packed)
                setattr(metric, key, self._packer.redeem(("metric", name, key), packed) if large else packing.unpack(packed))
        except KeyError:
            metric.reset()
            return False
        return True

    def _built(self, settings: Any, is_tensor: bool, has_reset: bool, updates: int, tensors: dict[str, Any]) -> Any:
        known = {field.name for field in dataclasses.fields(self._stock._Metadata)}  # another version may have stored others
        meta = self._stock._Metadata(**{name: value for name, value in settings[0].items() if name in known})
        meta.sync = self._stock._Sync(fn=self._trainer.strategy.reduce, **settings[1])
        result = self._stock._ResultMetric(meta, is_tensor).to(self._trainer.strategy.root_device)
        result.has_reset, result._update_count = has_reset, updates
        vars(result).update({name: packing.unpack(packed) for name, packed in tensors.items()})
        if not is_tensor:
            result.value = self._metrics[meta.metric_attribute]
        return result

    def absorb(self, state: dict[str, Any]) -> None:
        """Adds what a rank had accumulated that the group no longer has."""
        for key, saved in state["results"].items():
            own, other = self._results.get(key), self._built(*saved)
            if own is not None and own.is_tensor and own.meta.on_epoch and not own.has_reset:
                extreme = own.meta.is_max_reduction or own.meta.is_min_reduction
                own.value = own.meta.reduce_fx(own.value, other.value) if extreme else own.value + other.value
                if own.meta.is_mean_reduction:
                    own.cumulated_batch_size = own.cumulated_batch_size + other.cumulated_batch_size
        for name, metric in self._metrics.items():
            for key, reduction in metric._reductions.items():
                packed = state["metrics"][name][key]
                own, join = getattr(metric, key), JOINS.get(getattr(reduction, "__name__", ""))
                if packing.is_ticket(packed):
                    self.incomplete += [name] if state["metrics"][name].get("_update_count") else []
                elif join or isinstance(own, list):
                    setattr(metric, key, join(own, packing.unpack(packed)) if join else own + packing.unpack(packed))

    def empty(self) -> None:
        """For a rank that the group has gained. It keeps the names, because all ranks reduce the same ones."""
        for result in self._results.values():
            if result.is_tensor and result.meta.on_epoch and (result.meta.is_mean_reduction or result.meta.is_sum_reduction):
                vars(result).update({name: torch.zeros_like(getattr(result, name)) for name in result._defaults})
        for metric in self._metrics.values():
            metric.reset()
        self.incomplete = []


def _fields(metric: Any) -> tuple[str, ...]:
    return (*metric._defaults, "_update_count")


def _each(name: str, value: Any, pack: Pack) -> Any:
    """Entry by entry, however many there are: most of them change once in an epoch."""
    if not isinstance(value, dict):
        return value
    return "dict", {key: pack(("connector", name, key), entry) for key, entry in value.items()}
