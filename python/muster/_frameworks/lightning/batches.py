"""Feeds the training loop from a `DataPosition`, so that a recovery continues in the middle of an epoch."""

from __future__ import annotations

import copy
import pickle
from collections.abc import Callable, Iterator
from typing import Any

from ..._patching import Patches
from ..._position.positions import DataPosition
from ..._position.readers import length_of
from ..._state import records
from ..._state.rng import Defaults
from ...run import Run
from .hooks import HOST
from .package import Package


class Batches:
    """Supplies the batches of one call of `fit`, through all its groups.

    passes: how often the loader was begun. Lightning may do so twice in an epoch
    repeats_last: a hook wants the step's last batch in the tail, so the position stays before that batch until the tail
    """

    def __init__(self, package: Package, trainer: Any) -> None:
        self._package, self._trainer = package, trainer
        self._prepared: dict[tuple[int, str], tuple[Any, Any, tuple[int, int]]] = {}  # given and prepared loader, `_place`
        self._position = DataPosition()
        self._fit = package.fits

    def install(self, run: Run, patches: Patches) -> None:
        trainer = self._trainer
        if not run.step:
            self._position = DataPosition()
        position = self._position.state(run)
        self._for_checkpoints = copy.copy(position.value)  # the script's own checkpoint is loaded at step 0 too
        if not run.step:  # Lightning begins its first pass before the restore, which must not replace it
            position.value.load_state_dict = lambda _: None
        run.register(data=position)
        self.passes, self.repeats_last = 0, False
        self._waits = bool(run.step)  # no batch is delivered until the position is restored
        self._place = run.rank, run.world_size
        self._delivered = self._skipped = 0
        self._continues = False
        self._reloads: dict[str, bytes] = {}
        patches.wrap(self._package.part("loops.fit_loop"), "_select_data_fetcher", self._make_fetcher)
        if trainer.reload_dataloaders_every_n_epochs:
            for source in (trainer.fit_loop._data_source, trainer.fit_loop.epoch_loop.val_loop._data_source):
                patches.wrap(source, "dataloader", lambda plain, name=source.name: self._reload(plain, name))
        else:
            patches.wrap(trainer._data_connector, "_prepare_dataloader", self._prepare)

    def _prepare(self, plain: Callable[..., Any], loader: Any, shuffle: bool, mode: str) -> Any:
        """A survivor keeps its loaders, and with them their worker processes."""
        given, prepared, place = self._prepared.get((id(loader), mode), (loader, None, None))
        if place != self._place:
            seeds = getattr(getattr(given, "worker_init_fn", None), "func", None)
            if getattr(seeds, "__name__", "") == "pl_worker_init_function":
                given.worker_init_fn = None  # it holds the former rank
            prepared = plain(given, shuffle=shuffle, mode=mode)
            self._prepared[id(given), mode] = self._prepared[id(prepared), mode] = given, prepared, self._place
        return prepared

    def _reload(self, plain: Callable[[], Any], name: str) -> Any:
        self._reloads[name] = records.dumps(Defaults(HOST).state_dict())
        return plain()

    def _make_fetcher(self, plain: Callable[..., Any], *arguments: Any) -> Any:
        self._fetcher = fetcher = plain(*arguments)
        Patches().wrap(fetcher, "setup", lambda setup, combined: setup(_Source(combined, self._begin_pass)))
        return fetcher

    def _loader(self) -> Any:
        combined = self._trainer.fit_loop._combined_loader
        return combined.flattened[0] if len(combined.flattened) == 1 else combined

    def _begin_pass(self, combined: Any) -> Iterator[Any]:
        modes = self._package.part("utilities.combined_loader")._SUPPORTED_MODES
        combined._iterator = modes[combined._mode]["iterator"](combined.flattened, combined.limits)  # only `len` asks it
        if self._waits:
            return iter(())
        if not self._continues:
            self.passes, self._delivered = self.passes + 1, self._skipped
        return self._deliver(self._position.iterate(self._loader(), self.passes, used=self._used, skip=self._skipped), combined)

    def _deliver(self, batches: Iterator[Any], combined: Any) -> Iterator[Any]:
        unflatten = self._package.part("utilities.combined_loader").tree_unflatten
        for batch in batches:
            self._delivered += 1
            yield batch if len(combined.flattened) > 1 else (unflatten([batch], combined._spec), self._delivered - 1, 0)

    def _used(self) -> int:
        return max(0, self._delivered - len(self._fetcher.batches) - self.repeats_last)

    def own_state(self) -> dict[str, bytes]:
        return dict(self._reloads)

    def reload(self, reloads: dict[str, bytes]) -> None:
        """Builds the loaders again that the script replaces every few epochs, as they were last built."""
        fit = self._trainer.fit_loop
        epochs, now = fit.epoch_progress.current, fit.epoch_progress.current.completed
        for loop, name in ((fit, "_last_train_dl_reload_epoch"), (fit.epoch_loop.val_loop, "_last_val_dl_reload_epoch")):
            generators, epoch = reloads.get(loop._data_source.name), getattr(loop, name)
            if generators:
                epochs.completed, loop._combined_loader = max(0, epoch), None
                Defaults(HOST).load_state_dict(pickle.loads(generators))
                loop.setup_data()
        epochs.completed = now

    def set_epoch(self) -> None:
        fit = self._trainer.fit_loop
        for loader in fit._combined_loader.flattened:
            self._package.part("loops.fit_loop")._set_sampler_epoch(loader, fit.epoch_progress.current.processed)

    def resume(self, passes: int, within_pass: bool) -> int:
        """Continues after the restore. Returns the number of batches before the next one."""
        self.passes, self._waits = passes, False
        if not within_pass:
            return 0
        self._continues, self._delivered = True, self._position.batches(self._loader())
        before = self._delivered
        iter(self._fetcher)
        self._continues = False
        return before

    def position(self) -> dict[str, Any] | None:
        """Returns the position for the script's own checkpoint, or None while no pass is open."""
        position = self._trainer.fit_loop._combined_loader is not None and self._for_checkpoints.state_dict()
        place = {"epoch": self._trainer.current_epoch, "passes": self.passes, "position": position}
        return {"data": self._description(), **place} if position else None

    def _description(self) -> tuple[Any, ...]:
        """A script may give the checkpoint of one training to the next one, which has other data."""
        loader = self._loader()
        kinds = (type(each).__name__ for each in (loader, getattr(loader, "dataset", None)))
        return self._fit, *kinds, length_of(loader), self.samples(), getattr(loader, "num_workers", 0)

    def return_to(self, saved: dict[str, Any], done: int) -> bool:
        """Goes to a saved `position`, and returns False if that position is in other data. After the end of the saved pass, the next
        pass has yet to be begun.

        done: the batches of this epoch that the loop has had, by Lightning's count"""
        if saved["data"] != self._description() or done not in (0, saved["position"]["batches"]):
            return False
        self._for_checkpoints.load_state_dict(saved["position"])
        if self.resume(saved["passes"], within_pass=0 < done < self._trainer.num_training_batches):
            self.count_from(done)
        return True

    def skip(self, batches: int) -> None:
        """Begins the pass again, after so many batches."""
        self._skipped = batches
        iter(self._fetcher)
        self._skipped = 0
        self.count_from(batches)

    def count_from(self, batches: int) -> None:
        """Sets the fetcher's count of how many batches of this epoch the loop has had."""
        if self._fetcher.length is not None:
            self._fetcher.fetched, self._fetcher.done = batches, batches >= self._fetcher.length

    def samples(self) -> int:
        """Returns this rank's batch size, or 0 if the loader specifies none."""
        return batch_size_of(self._loader())


def batch_size_of(loader: Any) -> int:
    """Returns 0 if the loader specifies no batch size."""
    return getattr(loader, "batch_size", None) or getattr(getattr(loader, "batch_sampler", None), "batch_size", None) or 0


class _Source:
    """Takes the place of the CombinedLoader in Lightning's fetcher."""

    def __init__(self, combined: Any, begin_pass: Callable[[Any], Iterator[Any]]) -> None:
        self._combined, self._begin_pass = combined, begin_pass
        self.flattened = combined.flattened

    def __iter__(self) -> Iterator[Any]:
        return self._begin_pass(self._combined)

    def __len__(self) -> int:
        return len(self._combined)

    def reset(self) -> None:
        self._combined.reset()
