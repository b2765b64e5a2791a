"""`--background-saves`: a script's own distributed checkpoint blocks until it is in memory, and a thread writes its folder.

The copy in memory is a snapshot, from which a restart completes the folder. Where the snapshots hold an adapter's state or the master
chooses among them, the copy is in the rank's private memory, and a failure leaves a torn checkpoint.
"""

from __future__ import annotations

import atexit
import functools
import inspect
import json
import os
import secrets
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from pathlib import Path
from types import ModuleType
from typing import Any

import torch.distributed as dist

from .._agent import script
from .._groups.reductions import hashed, highest
from .._own_checkpoints import pointers, saves
from .._own_checkpoints.dcp import METADATA
from .._patching import Patches
from .._private_names.torch import BACKGROUND_SAVES
from .._recovery import rank, stop
from .._recovery.rank import PATCHES, tolerated
from .._snapshots import capture, store
from .._snapshots.capture import CAN_SKIP_DATA, Content
from .._step_counting.updates import StepCounter
from . import megatron
from .dcp_files import MemoryFiles, Recorder, copied, piece_of
from .dcp_folder import FolderWriter, Target
from .dcp_guard import Guard

VARIABLE = "MUSTER_BACKGROUND_SAVES"
OWNER = "torch.distributed.checkpoint"
TARGET = "target.json"  # in the snapshot, beside the files of the checkpoint


class BackgroundSaves:
    """The background saves of this rank. At most one is being written to its folder at a time."""

    def __init__(self) -> None:
        self.recalled: dict[str, dict[str, Any]] = {}  # by the id of a save, this rank's files from before the restart
        self._writer = FolderWriter()
        self._idle = threading.Event()
        self._idle.set()
        self._step = 0
        self._obstacle = self._at_stop
        self.is_recording = False  # a framework's save is under way, and may call PyTorch's save

    @tolerated("look for the script's last save in memory")
    def recover(self) -> None:
        """Called by all ranks, after a restart and before the script looks for its checkpoint."""
        saved = store.peek(OWNER)
        if saved:
            self._complete(saved)
        saves.set_torn_aside()
        self._writer.meet()  # a node that replaces a lost one has no log of saves, and must not look earlier

    def _complete(self, saved: store.Saved) -> None:
        files, is_first = dict(saved.files), rank.this().number == 0
        target = Target(*json.loads(bytes(files.pop(TARGET).tolist()))) if files else None
        if target:
            self.recalled = {target.save_id: files}
        if not self._writer.first_rank_says(bool(is_first and target and target.is_unfinished())):
            return
        writes = is_first or saved.world_size == self._writer.size
        problem = self._writer.write(target if writes else None, {name: [data] for name, data in files.items()})
        if target and problem:
            rank.say_for_all(f"cannot complete {target.folder} from memory: {problem}")
        elif target:
            rank.say_for_all(f"completed {target.folder} from memory")

    def wait(self) -> None:
        """Blocks until the folder of the last save is whole."""
        if rank.hooked():
            self._idle.wait()

    def when_whole(self, result: Any) -> Future[Any]:
        """Completes with the result once the folder of the last save is whole."""
        whole: Future[Any] = Future()

        def complete() -> None:
            self._idle.wait()
            whole.set_result(result)

        whole.set_running_or_notify_cancel()
        threading.Thread(target=complete, daemon=True, name="muster-save-future").start()
        return whole

    def save(self, path: Any, obstacle: str, stock: Callable[[], Any], recorded: Callable[[Recorder], Any], needs: Sequence[str] = ()) -> Any:
        """Returns what the framework's save returns.

        obstacle: why the framework has to write by itself, the same on all ranks that call; a phrase that follows "because"
        needs: the files that the framework writes after this save"""
        if capture.is_under_way():
            return stock()
        if threading.current_thread() is not threading.main_thread():  # the thread of an unchanged `async_save`
            _say_stock("it is asynchronous already")
            return stock()
        self.wait()
        self.recalled, began_ns = {}, time.monotonic_ns()
        obstacle = obstacle or _general_obstacle(path)
        if obstacle:
            _say_stock(obstacle)
            return stock()
        snapshots = None if script.session else store.claim(OWNER)
        folder = os.path.realpath(path)
        step = max(self._step + 1, StepCounter.current.step if StepCounter.current else 0)
        proposal = [os.path.exists(Path(folder, METADATA)), hashed(folder), -hashed(folder), step, secrets.randbits(62)]
        exists, high, low, step, number = highest(proposal)
        if exists or high != -low:
            _say_stock("it overwrites a checkpoint" if exists else "the ranks name different folders")
            return stock()
        is_first, self._step, target = not self._step, step, Target(folder, f"{number:016x}")
        stop.reached_by_default(self._obstacle)
        logged = saves.Save(folder, [*needs, METADATA], rank.this().first_of_node)
        logged.pointers = pointers.read(logged.path) if logged.leads else None
        saves.note(logged)
        if is_first:
            atexit.register(self.wait)
            rank.this().at_stop.callback(self.wait)
        recorder = Recorder(target.save_id)
        result = recorded(recorder)
        if rank.this().number == 0:
            target.marker.touch()
        files = {**recorder.files, TARGET: [piece_of(json.dumps(target).encode())]}
        views = snapshots.save(step, files, began_ns, durable=False) if snapshots else copied(files, len(rank.this().neighbors))
        (some_lack,) = highest([views is None])  # also keeps a rank from announcing a save that a restart could not complete
        if views is None or some_lack:
            _say_stock("a rank has no room in memory for a copy")
            self._write(target, recorder.files, logged)
        else:
            self._write_later(target, {name: [views[name]] for name in recorder.files}, logged)
        return result

    def _write_later(self, target: Target, files: dict[str, Content], logged: saves.Save) -> None:
        self._idle.clear()
        guard = Guard(target, self.wait)

        def write() -> None:
            guard.exempt_this_thread()
            self._write(target, files, logged)
            guard.close()
            self._idle.set()

        threading.Thread(target=write, daemon=True, name="muster-save").start()

    def _write(self, target: Target, files: dict[str, Content], logged: saves.Save) -> None:
        """An error ends the rank, since the script takes the checkpoint for written."""
        try:
            problem = self._writer.write(target, files)
        except Exception as error:  # noqa: BLE001 - the script may be waiting for this thread
            problem = repr(error)
        if problem:
            try:
                rank.say(f"cannot write {target.folder}: {problem}; this rank fails, and a restart tries again. Check the storage")
            finally:
                os._exit(1)
        saves.note_done(logged)

    def _at_stop(self) -> str:
        self.wait()
        return "the script saves by itself; its last save has reached its folder"


@functools.lru_cache(maxsize=None)
def _saves() -> BackgroundSaves | None:
    return BackgroundSaves() if os.environ.get(VARIABLE) == "true" else None


@functools.lru_cache(maxsize=None)
def _say_stock(reason: str) -> None:
    rank.say_for_all(f"--background-saves leaves a save as it is, because {reason}")


def _general_obstacle(path: Any) -> str:
    if not threading.main_thread().is_alive():
        return "the script is exiting"
    if saves.is_under_way():
        return "it is part of a framework's checkpoint"
    if "://" in str(path):
        return "it goes to no local folder"
    if os.environ.get("TORCHELASTIC_USE_AGENT_STORE") != "True" and not script.session:
        return "the run has --store trainer"
    return ""


def _obstacle_in(package: Any, given: dict[str, Any]) -> str:
    """given: the arguments of a save"""
    writer, planner = given["storage_writer"], given.get("planner")
    is_alone = given.get("no_dist") and int(os.environ["WORLD_SIZE"]) > 1
    group = given.get("process_group")
    is_partial = group is not None and dist.get_process_group_ranks(group) != list(range(dist.get_world_size()))
    if is_alone or is_partial or given.get("coordinator_rank"):
        return "it is not made by all ranks, led by rank 0"
    if type(writer) is not package.FileSystemWriter or (planner and type(planner) is not package.DefaultSavePlanner):
        return "it has its own storage writer or planner"
    is_transformed = hasattr(writer, "transforms") and writer.transforms.extensions
    is_foreign = hasattr(writer, "serialization_format") and writer.serialization_format.name != "TORCH_SAVE"
    if is_transformed or is_foreign or not writer.single_file_per_rank or not given.get("use_collectives", True):
        return "its files are not in the default format"
    return ""


def _recording(writer: Any, save: Callable[[], Any]) -> Callable[[Recorder], Any]:
    def recorded(recorder: Recorder) -> Any:
        with Patches() as patches, saves.unlogged():
            patches.set(writer, "write_data", recorder.write_data)
            recorder.take_metadata_of(writer, patches)
            return save()

    return recorded


def recover() -> None:
    background = _saves()
    if background and rank.this().restarted and not script.session:
        background.recover()


def attach(package: ModuleType) -> None:
    background, saver = _saves(), sys.modules.get(f"{package.__name__}.state_dict_saver")
    if background is None:
        return
    if not (CAN_SKIP_DATA and BACKGROUND_SAVES.works):
        rank.say_for_all(BACKGROUND_SAVES.notice() if CAN_SKIP_DATA else f"{BACKGROUND_SAVES.loss} before PyTorch 2.5")
        return

    @PATCHES.around(saver, "_save_state_dict")
    def save(original: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        if background.is_recording:
            return original(*arguments, **named)
        given = inspect.signature(original).bind(*arguments, **named).arguments
        writer = given["storage_writer"]

        def stock() -> Any:
            return original(**given)

        return background.save(getattr(writer, "path", ""), _obstacle_in(package, given), stock, _recording(writer, stock))

    def async_save(original: Callable[..., Any], state_dict: Any, **named: Any) -> Any:
        """The snapshot takes the place of PyTorch's staging, so a restart can complete this folder too."""
        path, given = named.get("checkpoint_id"), {name: value for name, value in named.items() if name != "async_checkpointer_type"}
        if given.pop("async_stager", None) or not (given.get("storage_writer") or path) or "://" in str(path):
            return original(state_dict, **named)
        writer = given["storage_writer"] = given.get("storage_writer") or package.FileSystemWriter(path)

        def blocking() -> Any:
            with Patches() as patches:
                patches.set(background, "is_recording", True)
                return background.when_whole, package.save(state_dict, **given)

        def stock() -> Any:
            return (lambda future: future), original(state_dict, **named)

        as_future, result = background.save(path or getattr(writer, "path", ""), _obstacle_in(package, given), stock, _recording(writer, blocking))
        return as_future(result)

    if hasattr(package, "async_save"):
        PATCHES.wrap(package, "async_save", async_save)

    @PATCHES.around(package.FileSystemReader, "set_up_storage_reader")
    def set_up(original: Callable[..., Any], reader: Any, metadata: Any, *arguments: Any, **named: Any) -> Any:
        reader.muster_save_id = getattr(metadata.storage_meta, "save_id", None)
        return original(reader, metadata, *arguments, **named)

    @PATCHES.around(package.FileSystemReader, "read_data")
    def read_data(original: Callable[..., Any], reader: Any, *arguments: Any, **named: Any) -> Any:
        files = background.recalled.get(getattr(reader, "muster_save_id", ""))
        with Patches() as patches:
            if files:
                rank.say_for_all(f"loading {reader.path} from memory")
                patches.wrap(reader.fs, "create_stream", MemoryFiles(files).create_stream)
            return original(reader, *arguments, **named)


def attach_megatron(strategies: ModuleType) -> None:
    """Megatron Core drives a writer of its own, or PyTorch's with its own planner. It loads through PyTorch's reader."""
    background = _saves()
    if background is None or not (CAN_SKIP_DATA and BACKGROUND_SAVES.works):
        return

    @PATCHES.around(strategies.TorchDistSaveShardedStrategy, "save")
    def save(original: Callable[..., Any], strategy: Any, sharded_state_dict: Any, checkpoint_dir: Any) -> Any:
        def stock() -> Any:
            with Patches() as patches:
                patches.set(background, "is_recording", True)
                return original(strategy, sharded_state_dict, checkpoint_dir)

        def recorded(recorder: Recorder) -> Any:
            with Patches() as patches, saves.unlogged():
                megatron.record(recorder, patches)
                return stock()

        return background.save(checkpoint_dir, megatron.obstacle(strategy), stock, recorded, ["metadata.json"])
