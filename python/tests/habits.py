"""Where ordinary scripts keep state. Each habit acts at the points of a step, and has a value that must not depend on failures."""

import builtins
import collections
import functools
import itertools
import random
import sys
import types

import torch

seen = 0


class Habit:
    def forward(self, model, step, rank):
        return 1.0

    def after_update(self, model, optimizer, step, rank):
        pass

    def in_tail(self, model, optimizer, step, rank):
        pass

    def value(self):
        return None


class Global(Habit):
    def __init__(self, model):
        global seen
        seen = 0

    def forward(self, model, step, rank):
        global seen
        seen += rank + 1
        return 1 + seen / 100

    def value(self):
        return seen


class Closure(Habit):
    def __init__(self, model):
        count = 0

        def more():
            nonlocal count
            count += 1
            return count

        self.more = more

    def after_update(self, model, optimizer, step, rank):
        self.more()

    def value(self):
        return self.more()


class Meter:
    __slots__ = ("total",)
    made = 0

    def __init__(self):
        self.total = 0.0
        Meter.made += 1


class SlotsAndClass(Habit):
    def __init__(self, model):
        Meter.made, self.meter = 0, Meter()

    def forward(self, model, step, rank):
        self.meter.total += rank + step
        if step == 2:
            self.late = Meter()
        return 1.0

    def value(self):
        return self.meter.total, Meter.made, self.late.total


class OwnGenerators(Habit):
    def __init__(self, model):
        self.python, self.torch, self.turns = random.Random(1), torch.Generator().manual_seed(1), itertools.cycle([0.5, 1.0, 1.5])
        if sys.version_info >= (3, 14):  # this Python cannot copy the iterators of itertools
            self.turns = iter([0.5, 1.0, 1.5] * 100)

    def forward(self, model, step, rank):
        return self.python.random() + float(torch.rand(1, generator=self.torch)) + next(self.turns)


class AverageThroughData(Habit):
    def __init__(self, model):
        self.shadow = {name: each.detach().clone() for name, each in model.named_parameters()}

    def after_update(self, model, optimizer, step, rank):
        for name, each in model.named_parameters():
            self.shadow[name].data.lerp_(each.data, 0.1)

    def value(self):
        return [each.tolist() for each in self.shadow.values()]


class LargeAverage(Habit):
    def __init__(self, model):
        self.in_place, self.replaced = torch.zeros(200_000), {"all": torch.zeros(200_000)}

    def after_update(self, model, optimizer, step, rank):
        self.in_place.data.add_(model[0].weight.data.sum())

    def in_tail(self, model, optimizer, step, rank):
        self.replaced["all"] = self.replaced["all"] * 0.5 + step

    def value(self):
        return float(self.in_place.sum()), float(self.replaced["all"].sum())


class DropoutSchedule(Habit):
    def __init__(self, model):
        pass

    def forward(self, model, step, rank):
        model[1].p *= 0.9
        return 1.0


class MemoryBank(Habit):
    def __init__(self, model):
        model[2].register_buffer("bank", torch.zeros(4), persistent=False)
        model[2].register_buffer("queue", torch.zeros(2), persistent=False)

    def forward(self, model, step, rank):
        model[2].bank.copy_(torch.cat([torch.rand(1), model[2].bank[:-1]]))
        model[2].queue = torch.cat([model[2].queue[1:], torch.rand(1)])
        return 1 + float(model[2].bank.sum() + model[2].queue.sum())


class History(Habit):
    def __init__(self, model):
        self.losses, self.by_name = [], collections.defaultdict(lambda: [0])

    def forward(self, model, step, rank):
        self.losses += [torch.tensor(float(step + rank))] * 40
        self.by_name[step % 2] += [rank] * 50
        return 1.0

    def value(self):
        return torch.stack(self.losses).tolist(), dict(self.by_name), self.by_name["new"]


class SharedObject(Habit):
    def __init__(self, model):
        self.other = types.SimpleNamespace()

    def in_tail(self, model, optimizer, step, rank):
        if step == 2:
            factor = 3
            self.window = self.other.window = collections.deque(maxlen=3)
            self.scale = lambda value: value * factor
        if step >= 2:
            self.window.append(self.scale(step + rank))

    def value(self):
        return list(self.other.window), self.window is self.other.window


class SecondOptimizer(Habit):
    def __init__(self, model):
        self.probe = torch.nn.Linear(4, 1)
        self.adam = torch.optim.Adam(self.probe.parameters())

    def in_tail(self, model, optimizer, step, rank):
        self.probe(model[0].weight.detach()).square().mean().backward()
        self.adam.step()
        self.adam.zero_grad(set_to_none=True)

    def value(self):
        return self.probe.weight.tolist()


class Scratch(Habit):
    def __init__(self, model):
        self.samples = None

    def forward(self, model, step, rank):
        self.samples = [rank, step]
        return 1.0

    def after_update(self, model, optimizer, step, rank):
        self.samples = None


class Unfreezing(Habit):
    def __init__(self, model):
        pass

    def in_tail(self, model, optimizer, step, rank):
        if step == 4:
            optimizer.add_param_group({"params": model[0].parameters(), "lr": 0.003})


class Settings(Habit):
    def __init__(self, model):
        self.call = functools.partial(self.weigh, options={"weight": 1.0, "old": 0})

    def weigh(self, step, options):
        options["weight"] *= 1.01
        options.pop("old", None)
        return options["weight"] + len(options)

    def forward(self, model, step, rank):
        return self.call(step)


class GrowingDataset(Habit):
    class Replay(torch.utils.data.Dataset):
        def __init__(self):
            self.rows = []

    def __init__(self, model):
        self.replay = self.Replay()

    def forward(self, model, step, rank):
        self.replay.rows.append(step + rank)
        return 1 + sum(self.replay.rows) / 100


class PartialStateDict(Habit):
    def __init__(self, model):
        self.average, self.updates = torch.zeros(1), 0

    def state_dict(self):
        return {"average": self.average}

    def load_state_dict(self, state):
        self.average = state["average"].clone()

    def after_update(self, model, optimizer, step, rank):
        self.updates += 1
        self.average = self.average + (step - self.average) / self.updates

    def value(self):
        return self.average.tolist(), self.updates


ALL = Habit.__subclasses__()  # seeds choose from these habits, and mean the same script on each Python


class Counting(Habit):
    def __init__(self, model):
        self.steps, self.warm_up = itertools.count(1, 0.5), itertools.repeat(0.5, 4)

    def forward(self, model, step, rank):
        return next(self.warm_up, 1.0) + 1 / next(self.steps)

    def value(self):
        return next(self.steps), list(self.warm_up)


if sys.version_info >= (3, 15):

    class InFrozenDict(Habit):
        def __init__(self, model):
            self.parts = builtins.frozendict(average=torch.zeros(1), steps=[])

        def after_update(self, model, optimizer, step, rank):
            self.parts["average"].lerp_(torch.tensor([float(step)]), 0.5)
            self.parts["steps"].append(step)

        def value(self):
            return self.parts["average"].tolist(), self.parts["steps"]

    class LazyImport(Habit):
        """The first use of the name replaces the value of a global variable."""

        def __init__(self, model):
            exec("lazy import colorsys\nlazy from statistics import fmean", globals())  # noqa: S102 - older Pythons cannot parse it
            self.weight = 1.0

        def forward(self, model, step, rank):
            if step > 1:
                self.weight = fmean([self.weight, colorsys.ONE_THIRD * step])  # noqa: F821
            return self.weight

        def value(self):
            return self.weight


EVERY = Habit.__subclasses__()
