"""The warning about objects that change in a training function, and that a recovery would not restore."""

import copy
import random
import weakref

import muster
import torch
from muster._objects import unregistered
from muster._objects.ownership import declared_stateless
from muster._objects.unregistered import UnregisteredState
from torch.optim import lr_scheduler


class Loop:
    """Stands in for `Run`."""

    def __init__(self, train):
        self.registered, self.lines = [], []
        self._watch = UnregisteredState(train, lambda: self.registered, [self])
        train(self)

    def steps(self, total=9):
        for step in range(total):
            yield step
            self.lines += [note.text for note in self._watch.committed()]


def warned(train):
    return [line.split("`")[1] for line in Loop(train).lines]


def built():
    model = torch.nn.Linear(2, 1)
    return model, torch.optim.Adam(model.parameters())


def update(model, optimizer):
    model(torch.ones(2)).backward()
    optimizer.step()


def test_each_forgotten_object_is_named_once():
    def train(run):
        model, optimizer = built()
        scheduler, average, dice = lr_scheduler.ExponentialLR(optimizer, 0.9), copy.deepcopy(model), random.Random(0)
        run.registered += [model]
        for _ in run.steps():
            update(model, optimizer)
            scheduler.step()
            with torch.no_grad():
                average.weight.lerp_(model.weight, dice.random())

    assert warned(train) == ["average", "dice", "optimizer", "scheduler"]


def test_wrappers_constants_and_parts_of_registered_objects_are_not_named():
    def train(run):
        model, optimizer = built()
        wrapper, teacher, unused, dice = torch.nn.Sequential(model), copy.deepcopy(model), torch.Generator(), random.Random(0)
        warmup, decay = lr_scheduler.LinearLR(optimizer), lr_scheduler.ExponentialLR(optimizer, 0.9)
        scheduler = lr_scheduler.SequentialLR(optimizer, [warmup, decay], [3])
        run.registered += [model, optimizer, scheduler, muster.PlainState(lambda: dice.getstate(), lambda _: None)]
        for _ in run.steps():
            update(wrapper, optimizer)
            teacher(torch.ones(2) * dice.random() * unused.initial_seed())
            scheduler.step()

    assert warned(train) == []


def test_generators_that_are_seeded_or_made_in_each_step_are_not_named():
    def train(run):
        order, dice, once = torch.Generator(), random.Random(), torch.Generator()
        once.manual_seed(0)
        for step in run.steps():
            order.manual_seed(step)
            dice.seed(step)
            fresh = random.Random(step)
            torch.rand(1, generator=order), torch.rand(1, generator=once), dice.random(), fresh.random()

    assert warned(train) == ["once"]


def test_a_change_at_the_end_of_an_epoch_is_found_in_the_attributes_and_helpers_of_a_class():
    class Trainer:
        def __init__(self):
            self.order = random.Random(0)

        def train(self, run):
            self.loop(run)

        def loop(self, run):
            noise = random.Random(0)
            for step in run.steps(17):
                if step == 10:
                    self.order.random(), noise.random()

    assert warned(Trainer().train) == ["noise", "self.order"]


def test_stateless_silences_it():
    def train(run):
        dice = muster.stateless(random.Random(0))
        for _ in run.steps():
            dice.random()

    assert warned(train) == []
    declared_stateless.pop()


def test_nothing_is_said_if_the_registered_objects_are_too_many_to_search(monkeypatch):
    def train(run):
        dice = random.Random(0)
        run.registered += [[[] for _ in range(20)]]
        for _ in run.steps():
            dice.random()

    assert warned(train) == ["dice"]
    monkeypatch.setattr(unregistered._Reached, "objects_max", 10)
    assert warned(train) == []


def test_a_look_keeps_no_variable_alive_and_leaves_the_result_of_locals_whole():
    def train(run):
        batch, best = torch.ones(1), torch.nn.Linear(1, 1)
        alive = [weakref.ref(batch), weakref.ref(best)]
        list(run.steps(1))
        del batch, best
        assert [each() for each in alive] == [None, None]
        variables = locals()
        list(run.steps(1))
        assert variables["alive"] is alive

    assert warned(train) == []
