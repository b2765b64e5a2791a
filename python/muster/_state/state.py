"""The state that has to be the same on all ranks after a change of members: objects with `state_dict`, such as
models, optimizers, schedulers and scalers."""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Callable, Collection, Iterator
from typing import Any

import torch

from .._groups import handover
from .._groups.replicas import fits, lonely
from .._groups.spread import gather
from .._overhead.budget import BOOKKEEPING, charged
from .._patching import Patches
from .._private_names.torch import RECOVERY
from .._tensors.garbage_collection import without_collector
from .._tensors.layouts import is_writable
from .._tensors.memory import size_of, view_of
from .._tensors.parts import Part, like, local
from .._tensors.skeleton import REST, join, leaves, pack, places, split, unpack
from .._tensors.tensors import as_bytes
from . import added_groups, additions, hyperparameters, scalers, unseen_updates, validation, zero
from .collective_state_dict import Cached
from .fused_update import Condition
from .loading import adopt_from, loads_in_place, write
from .plain import PlainCopy, deep_copy, frozen
from .rollback import NoRollback, Rollback, checksum
from .tail import Stage
from .updates import Updates, borrow_state, parameters_of, settle
from .wrappers import state_dict_of

STRIPED_BYTES_MIN = 64 << 10  # smaller tensors all come from one rank


class State:
    """The objects of one entry into the training function, and the step that they hold.

    rank: this process's rank, if each rank holds a shard of the state; None if all ranks hold the whole state
    trained: the models and optimizers, where `objects` has wrappers for some of them or lacks them
    apart: names that a saved state may have although `objects` has not; None: any
    say: takes a line for the user

    unclaimed: the loaded state's values under the names in `apart`
    stage: the stage of the objects within the last committed step
    constructed, loaded_as_constructed: `Hyperparameters.saved` of this process, and of the process whose state it has loaded
    """

    def __init__(
        self,
        objects: dict[str, Any],
        before_update: Callable[[bool], Condition | None] = lambda _: None,
        rank: int | None = None,
        trained: Collection[Any] | None = None,
        apart: Collection[str] | None = (),
        say: Callable[[str], None] = validation.warn,
    ) -> None:
        self.objects = objects
        self._rank = rank
        self._apart = apart
        self._say = say
        self.unclaimed: dict[str, Any] = {}
        self.constructed: str | None = None
        self.loaded_as_constructed: str | None = None
        trained = objects.values() if trained is None else trained
        self._modules = [o for o in trained if isinstance(o, torch.nn.Module)]
        self.optimizers = [o for o in trained if isinstance(o, torch.optim.Optimizer)]
        unmarked = (torch.nn.Module, torch.optim.Optimizer, zero.ZeroShard, Cached, PlainCopy)
        self._others = {name: o for name, o in objects.items() if not isinstance(o, unmarked)}
        self._before_update = before_update
        self._groups = added_groups.AddedGroups(objects if rank is None else {})
        self._rollback = (Rollback if RECOVERY.works else NoRollback)(self._modules, self.optimizers)
        self._updates = Updates(self.optimizers, self._update_begins, self._rollback.update_undone)
        self._notes: dict[str, Any] = {}
        self.plain = {name: o for name, o in objects.items() if isinstance(o, PlainCopy)}
        self._initial = {name: plain.value for name, plain in self.plain.items()}  # when this process first registered them
        self._has_warned = False
        self._is_torn = False
        self._known: set[str] = set()  # the names in `_initial` that are from a former entry
        self.stage = Stage.DONE
        self._before_tail: tuple[dict[str, Any], dict[str, Any]] = {}, {}  # notes, and plain values
        self._lonely: set[str] = set()  # names of whole tensors that other ranks lack
        self._left_with: list[tuple[torch.Tensor, int, Any]] = []  # trained parameters, versions and checksums when training was left

    def follows(self, former: State) -> None:
        """Keeps what the former entry has learned about the script's steps."""
        self._rollback.moving |= former._rollback.moving
        self._updates.repeats = self._updates.repeats or former._updates.repeats
        self._initial.update(former._initial)
        self._known = set(former._initial)

    def start_over(self) -> None:
        """At step 0: plain state that has outlived an entry gets its first values again."""
        for name in self._known & self.plain.keys():
            self.plain[name].assign(self._initial[name])

    def restored(self, tail: bool) -> None:
        """The script gets its plain state. Until the first step it may write to tensors, as DDP's constructor does."""
        for plain in self.plain.values():
            plain.apply()
        self.stage = Stage.PENDING if tail else Stage.DONE
        self._rollback.take_settings()
        self._notes = {name: _note_of(other) for name, other in self._others.items()}

    @contextlib.contextmanager
    def advancing(self) -> Iterator[None]:
        """Moves the point that an interruption rolls back to. If a `state_dict` of the script raises meanwhile, some objects
        would roll back to the former point and some to the new point, so this rank holds no step."""
        self._is_torn = True
        yield
        self._is_torn = False

    def begins(self, tail: bool = False) -> None:
        """A step begins, or the last step's tail. Changes without an update, as of running means, can be put back from now on."""
        self._rollback.take()
        self._take_notes()
        self.stage = Stage.PENDING if tail else Stage.DONE
        if tail:
            cached = {name: o.state_dict() for name, o in self.objects.items() if isinstance(o, Cached)}
            self._before_tail = {**self._notes, **cached}, {name: plain.value for name, plain in self.plain.items()}

    def _take_notes(self) -> None:
        self._notes = {name: _note_of(other) for name, other in self._others.items()}
        for plain in self.plain.values():
            plain.refresh()
        self._updates.begun = self._updates.dropped = False
        self._updates.unseen.step_begins()

    def tail_ends(self) -> None:
        """An interruption rolls back to here from now on, and `undo_tail` further."""
        undoable = self._rollback.take_after_tail() and not self._updates.begun
        self._take_notes()
        self.stage = Stage.UNDOABLE if undoable else Stage.DONE

    def undo_tail(self) -> None:
        """After `held`: puts the objects back to the commit, if they can be."""
        if self.stage is Stage.UNDOABLE:
            self._notes, values = self._before_tail
            for name, value in values.items():
                self.plain[name].value = value
            self._rollback.undo_tail()
            self._put_back_notes()
            self._note_parameters()
            self.stage = Stage.PENDING

    def guard(self) -> None:
        """An evaluation follows, which may swap weights through `.data`."""
        self._rollback.guard()

    def put_back_again(self) -> None:
        """After `held`: a framework that is entered again resets schedulers and learning rates before it restores."""
        self._rollback.put_back_settings()
        self._put_back_notes()

    def _put_back_notes(self) -> None:
        for name, note in self._notes.items():
            self.objects[name].load_state_dict(deep_copy(note))

    def _note_parameters(self) -> None:
        self._left_with = [(parameter, parameter._version, checksum(parameter)) for parameter in self.trained() if RECOVERY.works]

    @charged(BOOKKEEPING)
    def _update_begins(self, is_skippable: bool) -> Condition | None:
        condition = self._before_update(is_skippable)
        if not self._updates.begun:
            self._rollback.learn(may_undo=condition is not None or self._updates.repeats)
        return condition

    def drop_update(self) -> None:
        """The optimizers change nothing in this step, and buffers are put back at its end."""
        self._updates.dropped = True

    def ends(self) -> None:
        """A step ends. A step without an update may have changed parameters by hand."""
        if not self._updates.begun:
            self._rollback.learn()
        if not (self._updates.begun or self._has_warned) and self._updates.unseen.has_happened():
            self._has_warned = True
            self._say(unseen_updates.WARNING)
        if self._updates.dropped:
            self._rollback.put_back_tensors()

    def finished(self) -> None:
        """The training function has returned: its changes after the last step stay."""
        if self.stage is Stage.UNDOABLE and not self._rollback.is_untouched():
            self.stage = Stage.DONE
        self._rollback.forget()
        self._updates.unseen.forget()

    def held(self, committed: int) -> int:
        """Returns the step that these objects hold after training was cut short. -1 for none: updates had begun,
        and it is unknown whether all work of the step was done; or a change cannot be undone."""
        has_updated = self._updates.begun or self._updates.unseen.has_happened()
        self._updates.close()
        scalers.abandon_step(self._others.values())
        if has_updated or self._is_torn or not self._rollback.put_back():
            self._updates.begun = True
            return -1
        self._put_back_notes()
        self._note_parameters()
        return committed

    def is_intact(self) -> bool:
        """Whether the parameters are unchanged since `held`. The training function can write to a model that was built outside it."""
        written = [(parameter, before) for parameter, version, before in self._left_with if parameter._version != version]
        return all(before is not None and bool(before == checksum(parameter)) for parameter, before in written)

    def updated(self) -> bool:
        """Whether an update has begun in this step."""
        return self._updates.begun

    def steady(self) -> list[torch.Tensor]:
        """The tensors that are not expected to change before the next update."""
        if not RECOVERY.works:  # nothing would show that a tensor has changed after all
            return []
        inner = [optimizer.optim if zero.is_zero(optimizer) else optimizer for optimizer in self.optimizers]
        values = [value for optimizer in inner for of in optimizer.state.values() if isinstance(of, dict) for value in of.values()]
        return self._rollback.steady() + [value for value in values if torch.is_tensor(value)]

    def layers(self) -> list[torch.nn.Module]:
        """Returns the layers of all models, nested ones included."""
        return [layer for module in self._modules for layer in module.modules()]

    def lighten(self) -> None:
        """Frees the gradients, which are of no use any more."""
        for module in self._modules:
            module.zero_grad(set_to_none=True)
        for parameter in self.trained():
            parameter.grad = None

    def trained(self) -> list[torch.Tensor]:
        """The parameters of all optimizers."""
        return [parameter for optimizer in self.optimizers for parameter in parameters_of(optimizer)]

    def emptied(self) -> State:
        """A state without objects that knows what this state has learned about the script's steps."""
        empty = State({})
        empty.follows(self)
        return empty

    def take(self, former: State) -> None:
        """Takes over the state that this process had before it entered the training function again. Both share tensors
        afterwards, so `former` is whole until the first step."""
        self._groups.follow(former._groups.layout())
        for name, own in self.objects.items():
            if name not in former.objects:
                self._say(validation.fresh(name))
            elif own is not former.objects[name]:
                adopt_from(own, former.objects[name])
                validation.load(name, own, former.objects[name].state_dict())

    @without_collector()
    def borrow(self, former: State) -> None:
        """Ahead of `settle`, for a sharded state: if this rank has the same shard as before, the new objects take over its tensors."""
        pairs = [(own, former.objects.get(name)) for name, own in self.objects.items() if own is not former.objects.get(name)]
        optimizers = [(own, before) for own, before in pairs if isinstance(own, torch.optim.Optimizer) and not own.state]
        if all(borrow_state(own, before) for own, before in optimizers) and fits(self.tensors(), self.of_former(former)):
            for own, before in pairs:
                adopt_from(own, before)
        else:
            for own, _ in optimizers:
                own.state.clear()

    def settle(self) -> None:
        """Called before shards are read: optimizers create their state, which shows the shards that they need."""
        for optimizer in self.optimizers:
            settle(optimizer)
        self._updates.begun = False

    @without_collector()
    def tensors(self, without: Collection[str] = ()) -> dict[str, Any]:
        """All tensors that this rank holds, by name.

        without: names of tensors that are left out"""
        found: dict[str, Any] = {}
        rest = self._split(found)
        classes = {name: validation.class_of(own) for name, own in self.objects.items() if validation.class_of(own)}
        if self.constructed:
            rest[hyperparameters.KEY] = self.constructed
        rest = pack({**rest, validation.CLASSES: classes} if classes else rest)
        if self._rank is None:
            found[REST] = rest
        else:
            found[_rest_of(self._rank)] = Part(rest, rest.shape, [0])
            self._mark_lonely(found)
        return {name: tensor for name, tensor in found.items() if name not in without} if without else found

    def _mark_lonely(self, found: dict[str, Any]) -> None:
        for name in self._lonely & found.keys():
            whole = found[name] if found[name].dim() else found[name].reshape(1)
            found[name] = Part(whole, whole.shape, [0] * whole.dim())

    def compare(self) -> dict[str, Any]:
        """Finds the whole tensors that other ranks lack. Called by all ranks of a sharded state, once optimizers have their state.
        A rank that is interrupted keeps the previous result. Returns the new result of `tensors`."""
        before, self._lonely = self._lonely, set()
        try:
            found = self.tensors()
            before = lonely(found)
        finally:
            self._lonely = before
        self._mark_lonely(found)
        return found

    def of_former(self, former: State) -> dict[str, Any]:
        """The tensors that this rank held before its group ended, marked as in the present state."""
        former._lonely = self._lonely
        return former.tensors()

    def whole(self) -> list[str] | None:
        """Names of the structures that are read whole, in addition to this rank's shards. A rank that did not exist when
        the state was saved takes rank 0's structure. A replicated state has only one structure."""
        return None if self._rank is None else [_rest_of(self._rank), _rest_of(0), REST]

    def optional(self) -> list[str]:
        """Names of whole tensors that a saved state may lack: those of a ZeRO shard, whose parameters were
        perhaps another rank's or never had a gradient."""
        shards = {name: own for name, own in self.objects.items() if isinstance(own, zero.ZeroShard)}
        return [key for name, own in shards.items() for key, _ in leaves(own.state_dict(), name)]

    def absent(self, found: dict[str, Any]) -> set[str]:
        """Returns the names of the tensors that a saved sharded state, which could not be read as this one, lacks and can do
        without, such as those of a new object. Raises StateError if the saved state does not fit.

        found: has the tensors that `whole` names"""
        rest = self._rest(found)
        added = self._admit(rest)
        self._check(rest)
        absent = set()
        for name, own in self.objects.items():
            saved = dict(leaves(rest.get(name), name))
            for key, mine in leaves(own.state_dict(), name) if not isinstance(own, zero.ZeroShard) else ():
                if key not in saved:
                    if name in rest and validation.class_of(own) is None and key not in added:
                        raise validation.mismatch(name, f"{key} was not saved")
                    absent.add(key)
                elif (saved[key].shape, saved[key].dtype) != (tuple(mine.shape), mine.dtype):
                    kinds = f"{saved[key].dtype} {saved[key].shape}, and the script has {mine.dtype} {tuple(mine.shape)}"
                    raise validation.mismatch(name, f"{key} was saved as {kinds}")
        return absent

    def _rest(self, found: dict[str, Any]) -> dict[str, Any]:
        rest = next(found[name] for name in self.whole() or [REST] if name in found)
        return unpack(rest.tensor if isinstance(rest, Part) else rest)

    @without_collector()
    def load(self, found: dict[str, Any], is_given: bool = False) -> None:
        """The inverse of `tensors`. A tensor that cannot be written in place is cloned: some objects keep the very tensors they are given.

        is_given: nothing else refers to the tensors, so none is cloned"""
        rest = self._rest(found)
        self._groups.follow(rest.get(added_groups.KEY, {}))
        added = self._admit(rest)
        self._check(rest)
        self.loaded_as_constructed = rest.get(hyperparameters.KEY)
        targets = self.targets()
        leaves_now = dict(self._leaves()) if self._rank is not None else {}
        own = {}
        for name, value in found.items():
            tensor, target = _tensor(value), targets.get(name)
            if target is not None and (target.shape, target.dtype) == (tensor.shape, tensor.dtype):
                write(target, tensor)
                own[name] = leaves_now.get(name, target)
            else:
                own[name] = like(leaves_now.get(name), tensor if is_given else tensor.clone())
        with Patches() as patches:
            if added:
                additions.tolerate(patches, self._say)
            self._join(rest, own)
        for name in rest.keys() & set(self._apart or ()):
            if all(place.name in own for place in places(rest[name])):
                self.unclaimed[name] = join(rest[name], own)

    def _admit(self, rest: dict[str, Any]) -> set[str]:
        """Returns the names of the frozen tensors that the script has added to its models, and makes room for them in `rest`."""
        added: set[str] = set()
        for name, model in self.models().items():
            keys = model.state_dict().keys() - rest[name].keys() if isinstance(rest.get(name), dict) else set()
            added |= {f"{name}/{key}" for key in keys} if additions.admit(model, keys) else set()
        for name, own in self.objects.items() if added else ():
            if name in rest and isinstance(own, torch.optim.Optimizer):
                rest[name] = additions.widened(own, rest[name])
        return added

    def _check(self, rest: dict[str, Any]) -> None:
        known = {*self.objects, *(self._apart or ()), validation.CLASSES, hyperparameters.KEY, added_groups.KEY}
        unused = {name: rest[name] for name in sorted(rest.keys() - known)}
        if unused and self._apart is not None:
            raise validation.removed(next(iter(unused)))
        for name, own in self.objects.items():
            if name in rest:
                validation.check(name, own, rest[name], rest.get(validation.CLASSES, {}).get(name), self._modules)
            elif name != validation.SCRIPT_LARGE:
                validation.check_new(name, own.state_dict(), unused)

    @without_collector()
    def spread(self, source: int, holds: bool, without: Collection[str] = ()) -> None:
        """Called by all ranks: the ranks that lack the state get it from `source`. After an error their state is partly written.

        holds: whether this rank has the state already
        without: names of objects that each rank keeps"""
        found: dict[str, Any] = {}
        if holds:
            rest = self._split(found, without)
            handover.give(source, rest, found, self.striped(found))
        else:
            rest, found = handover.take(source, self._targets(self.objects.keys() - set(without)))
            self._groups.follow(rest.get(added_groups.KEY, {}))
            self._join(rest, found, without)

    def striped(self, found: dict[str, Any]) -> set[str]:
        """Names of large parameters and optimizer states. Unlike buffers, these are equal in all replicas."""
        models = self.models().items()
        parameters = {f"{name}/{key}" for name, model in models for key, _ in model.named_parameters()}
        optimizers = tuple(f"{name}/" for name, own in self.objects.items() if isinstance(own, torch.optim.Optimizer))
        trained = [name for name in found if name in parameters or name.startswith(optimizers)]
        return {name for name in trained if size_of(_tensor(found[name])) >= STRIPED_BYTES_MIN}

    def models(self) -> dict[str, Any]:
        """The objects that are modules, by name."""
        return {name: own for name, own in self.objects.items() if isinstance(own, torch.nn.Module)}

    def targets(self) -> dict[str, torch.Tensor]:
        """The tensors that `load` writes a saved state into."""
        return self._targets(self.objects if self._rank is not None else self.models())

    def _targets(self, names: Collection[str]) -> dict[str, torch.Tensor]:
        """The tensors of these objects that a state can be written straight into, as `tensors` names them."""
        direct = [name for name in names if loads_in_place(self.objects[name])]
        own = {key: _tensor(local(each)) for name in direct for key, each in leaves(self.objects[name].state_dict(), name)}
        return {key: each.detach() for key, each in own.items() if is_writable(each)}

    def _split(self, found: dict[str, Any], without: Collection[str] = ()) -> dict[str, Any]:
        rest = {name: split(state_dict_of(own), name, found) for name, own in self.objects.items() if name not in without}
        layout = self._groups.layout()
        return {**rest, added_groups.KEY: layout} if layout else rest

    def _leaves(self) -> Iterator[tuple[str, Any]]:
        for name, own in self.objects.items():
            yield from leaves(own.state_dict(), name)

    def _join(self, rest: dict[str, Any], found: dict[str, Any], without: Collection[str] = ()) -> None:
        for name, own in self.objects.items():
            if name in without or (name == validation.SCRIPT_LARGE and name not in rest):
                continue
            if name not in rest:
                if any(key in found for key, _ in leaves(own.state_dict(), name)):
                    raise validation.mismatch(name, "another rank held it when the state was saved")
                if isinstance(own, torch.optim.Optimizer):
                    own.state.clear()  # the state that `settle` has made
                self._say(validation.fresh(name))
                continue
            saved = rest[name]
            if isinstance(own, zero.ZeroShard):
                saved = zero.relaid(saved, split(own.state_dict(), name, {}), found)
            for place in places(saved):
                if place.name not in found:
                    raise validation.mismatch(name, f"{place.name} was saved, and the script does not have it")
            validation.load(name, own, join(saved, found))

    def digest(self, common: Collection[str] | None = None) -> str:
        """Ranks with the same parameters have the same digest. For a sharded state all ranks call this together, and get
        the digest of all shards.

        common: the names of the objects that all ranks have, unlike an average on rank 0"""
        hashed = hashlib.blake2b(digest_size=16)
        lonely = [own for name, own in self.objects.items() if common is not None and self._rank is None and name not in common]
        for module in (each for each in self._modules if all(each is not own for own in lonely)):
            found: dict[str, Any] = {}
            split(list(module.parameters()), "", found)
            for own in found.values():
                tensor = _tensor(own)
                if type(tensor) is not torch.Tensor:  # a wrapper has no memory of its own
                    tensor = torch.empty(tensor.shape, dtype=tensor.dtype, device="cpu").copy_(tensor)
                raw = as_bytes(tensor.cpu())
                hashed.update(view_of(raw))
        if self._rank is not None:
            hashed = hashlib.blake2b("".join(gather(hashed.hexdigest())).encode(), digest_size=16)
        return hashed.hexdigest()


def _note_of(other: Any) -> Any:
    """A note that `deep_copy` turns into the object's present state."""
    return scalers.DeferredState(other) if scalers.is_scaling(other) else frozen(other.state_dict())


def _tensor(value: Any) -> Any:
    return value.tensor if isinstance(value, Part) else value


def _rest_of(rank: int) -> str:
    return f"{REST}.{rank}"
