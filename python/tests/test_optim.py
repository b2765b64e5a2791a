"""Each optimizer beside its formula, worked out element by element in float64 without PyTorch."""

import math
import unittest
from functools import partial

import torch
import torch.distributed as dist
from muster.optim import AGD, WSAM, AdamL
from tests.processes import ranks
from torch.distributed.optim import ZeroRedundancyOptimizer
from torch.nn.parallel import DistributedDataParallel

STEPS = 100
START = [[0.5, -1.25, 2.0], [-0.01, 0.3, 0.02]]
CURVES = [[1.0, 0.2, 3.0], [0.5, 0.05, 2.0]]
BETA1, BETA2 = 0.9, 0.999


def gradient(value, row, column, step):
    """Returns the gradient of a bowl whose middle moves about."""
    return CURVES[row][column] * (value - 0.3 * math.sin(0.7 * step + row + 2 * column))


def run(make, dtype=torch.float64, steps=STEPS, restart_after=None):
    parameter = torch.nn.Parameter(torch.tensor(START, dtype=dtype))
    optimizer = make([parameter])
    for step in range(1, steps + 1):
        rows = [[gradient(v, r, c, step) for c, v in enumerate(row)] for r, row in enumerate(parameter.tolist())]
        parameter.grad = torch.tensor(rows, dtype=dtype)
        optimizer.step()
        if step == restart_after:
            saved = optimizer.state_dict()
            parameter = torch.nn.Parameter(parameter.detach().clone())
            optimizer = make([parameter])
            optimizer.load_state_dict(saved)
    return parameter.detach()


def agd(rate, delta, decay=0.0, coupled=False, fixed=False, amsgrad=False, clip=math.inf):
    values = [list(row) for row in START]
    for r, row in enumerate(values):
        for c, value in enumerate(row):
            m = b = largest = 0.0
            for t in range(1, STEPS + 1):
                g = gradient(value, r, c, t) + (decay * value if coupled else 0)
                if not coupled:
                    value *= 1 - (decay if fixed else rate * decay)
                before = m / (1 - BETA1 ** (t - 1)) if t > 1 else 0.0
                m = BETA1 * m + (1 - BETA1) * g
                s = m / (1 - BETA1**t) - before
                b = BETA2 * b + (1 - BETA2) * s * s
                largest = max(largest, b) if amsgrad else b
                root = math.sqrt(1 - BETA2**t)
                u = m / max(math.sqrt(largest), delta * root)
                value -= rate * root / (1 - BETA1**t) * min(max(u, -clip), clip)
            row[c] = value
    return values


def adaml(rate, decay, l1, l21, adjust):
    eps = 1e-8
    values = [list(row) for row in START]
    m = [[0.0] * 3 for _ in values]
    v = [[0.0] * 3 for _ in values]
    for t in range(1, STEPS + 1):
        for r, row in enumerate(values):
            pulls, divisors = [], []
            for c, value in enumerate(row):
                g = gradient(value, r, c, t)
                m[r][c] = BETA1 * m[r][c] + (1 - BETA1) * g
                v[r][c] = BETA2 * v[r][c] + (1 - BETA2) * g * g
                d = math.sqrt(v[r][c] / (1 - BETA2**t)) + eps
                pull = d * value / rate - m[r][c] / (1 - BETA1**t)
                bound = l1 * (math.sqrt(d) if adjust else 1)
                pulls.append(math.copysign(max(abs(pull) - bound, 0), pull))
                divisors.append(d)
            norm = math.sqrt(sum(p * p / d for p, d in zip(pulls, divisors)) / len(row))
            kept = 1.0 if not l21 else max(0.0, 1 - l21 / norm) if norm else 0.0
            for c, (pull, d) in enumerate(zip(pulls, divisors)):
                row[c] = kept * rate * pull / (d * (1 + rate * decay))
    return values


class ElementwiseTest(unittest.TestCase):
    def check(self, make, expected):
        expected = torch.tensor(expected, dtype=torch.float64)
        exact = run(make)
        torch.testing.assert_close(exact, expected, rtol=1e-11, atol=1e-13)
        torch.testing.assert_close(run(make, torch.float32).double(), expected, rtol=1e-5, atol=1e-6)
        self.assertTrue(torch.equal(run(make, restart_after=37), exact), "saved and restored")

    def test_agd(self):
        for options, words in [
            ({}, {}),
            ({"decay": 0.1}, {"weight_decay": 0.1}),
            ({"decay": 0.1, "coupled": True}, {"weight_decay": 0.1, "weight_decouple": False}),
            ({"decay": 0.001, "fixed": True}, {"weight_decay": 0.001, "fixed_decay": True}),
            ({"amsgrad": True, "clip": 0.4}, {"amsgrad": True, "clip": 0.4}),
        ]:
            for delta in (1e-5, 1.0):  # hardly any element is below the one, all are below the other
                with self.subTest(words, delta=delta):
                    self.check(partial(AGD, lr=0.01, delta=delta, **words), agd(0.01, delta, **options))

    def test_adaml(self):
        for l1, l21, adjust in [(0, 0, True), (0.2, 0, True), (0.2, 0, False), (0, 3.0, True), (0.1, 1.0, True)]:
            with self.subTest(l1=l1, l21=l21, adjust=adjust):
                words = {"weight_decay": 0.1, "l1": l1, "l21": l21, "adjust_l1": adjust}
                self.check(partial(AdamL, lr=0.02, **words), adaml(0.02, 0.1, l1, l21, adjust))

    def test_nothing_moves_at_rate_zero(self):
        for make in (AGD, AdamL):
            for words in ({"weight_decay": 0.5}, {"weight_decay": 0.5, **({"fixed_decay": True} if make is AGD else {"l1": 1.0})}):
                with self.subTest(make.__name__, **words):
                    still = run(partial(make, lr=0.0, **words), steps=2)
                    self.assertEqual(still.tolist(), START)

    def test_what_makes_no_sense_is_refused(self):
        parameter = torch.nn.Parameter(torch.zeros(2))
        for make, words in [(AGD, {"lr": -1}), (AGD, {"betas": (1, 0.9)}), (AdamL, {"l1": -0.1})]:
            with self.assertRaisesRegex(ValueError, "is not in"):
                make([parameter], **words)


def restored(optimizer, fresh):
    """Another one with the state that all ranks together have."""
    optimizer.consolidate_state_dict()
    saved = [optimizer.state_dict() if dist.get_rank() == 0 else None]
    dist.broadcast_object_list(saved)
    fresh.load_state_dict(saved[0])
    return fresh


class SharedTest(unittest.TestCase):
    """ZeRO 1 as PyTorch has it: a rank keeps the state of its own parameters, and updates these for all."""

    def test_each_parameter_goes_as_its_formula_says(self):
        penalties = {"weight_decay": 0.1, "l1": 0.1, "l21": 1.0}
        cases = [
            (AGD, {"lr": 0.01, "delta": 1e-5, "weight_decay": 0.1}, agd(0.01, 1e-5, decay=0.1)),
            (AdamL, {"lr": 0.02, **penalties}, adaml(0.02, 0.1, 0.1, 1.0, True)),
        ]

        def work(_):
            for make, words, expected in cases:
                rows = [torch.nn.Parameter(torch.tensor([row], dtype=torch.float64)) for row in START]
                optimizer = ZeroRedundancyOptimizer(rows, make, **words)
                for step in range(1, STEPS + 1):
                    for r, row in enumerate(rows):
                        values = [gradient(v, r, c, step) for c, v in enumerate(row[0].tolist())]
                        row.grad = torch.tensor([values], dtype=torch.float64)
                    optimizer.step()
                    if step == 37:
                        optimizer = restored(optimizer, ZeroRedundancyOptimizer(rows, make, **words))
                trained = torch.cat([row.detach() for row in rows])
                torch.testing.assert_close(trained, torch.tensor(expected, dtype=torch.float64), rtol=1e-11, atol=1e-13)

        self.assertEqual(ranks(2, work), [0, 0])


def bowl():
    model = torch.nn.Sequential(torch.nn.Linear(2, 1, bias=False)).double()
    with torch.no_grad():
        model[0].weight.copy_(torch.tensor([[1.5, -2.0]]))
    return model


class SharpnessTest(unittest.TestCase):
    """For loss = sum(c * w^4) / 4, whose gradient c * w^3 depends on the place."""

    CURVES = (1.0, 0.5)
    RATE, RHO, GAMMA = 0.05, 0.1, 0.8

    def reference(self, adaptive, decouple):
        w, alpha = [1.5, -2.0], self.GAMMA / (1 - self.GAMMA)
        for _ in range(STEPS):
            here = [c * x**3 for c, x in zip(self.CURVES, w)]
            norm = math.hypot(*(g * (abs(x) if adaptive else 1) for g, x in zip(here, w))) + 1e-12
            other = [x + self.RHO * g * (x * x if adaptive else 1) / norm for g, x in zip(here, w)]
            there = [c * x**3 for c, x in zip(self.CURVES, other)]
            w = [x - self.RATE * (g + alpha * (h - g)) for x, g, h in zip(w, here, there)]
        return w

    def run_it(self, first_pass_by_hand, **words):
        model = bowl()
        base = torch.optim.SGD(model.parameters(), lr=self.RATE)
        optimizer = WSAM(model, base, rho=self.RHO, gamma=self.GAMMA, **words)

        def closure():
            loss = (torch.tensor([self.CURVES], dtype=torch.float64) * model[0].weight ** 4).sum() / 4
            loss.backward()
            return loss

        losses = []
        for _ in range(STEPS):  # the loop does not clear the gradients between two steps
            if first_pass_by_hand:
                closure()
            losses.append(optimizer.step(closure).item())
        return model[0].weight.detach()[0].tolist(), losses

    def test_the_formula(self):
        for adaptive in (False, True):
            for decouple in (False, True):  # with SGD inside both are the same
                with self.subTest(adaptive=adaptive, decouple=decouple):
                    expected = self.reference(adaptive, decouple)
                    for by_hand in (False, True):
                        actual, losses = self.run_it(by_hand, adaptive=adaptive, decouple=decouple)
                        for a, e in zip(actual, expected):
                            self.assertAlmostEqual(a, e, places=10)
                        self.assertLess(losses[-1], losses[0])

    def test_each_rank_looks_around_for_itself(self):
        curves = [(1.0, 0.5), (0.25, 2.0)]  # of each rank's samples

        def mean(gradients):
            return [sum(column) / len(column) for column in zip(*gradients)]

        def place(w, gradient):
            return [x + self.RHO * g / (math.hypot(*gradient) + 1e-12) for x, g in zip(w, gradient)]

        w, alpha = [1.5, -2.0], self.GAMMA / (1 - self.GAMMA)
        for _ in range(5):
            here = [[c * x**3 for c, x in zip(own, w)] for own in curves]
            there = [[c * x**3 for c, x in zip(own, place(w, g))] for own, g in zip(curves, here)]
            w = [x - self.RATE * (g + alpha * (h - g)) for x, g, h in zip(w, mean(here), mean(there))]

        def work(rank):
            plain = bowl()
            model = DistributedDataParallel(plain)
            optimizer = WSAM(model, torch.optim.SGD(plain.parameters(), lr=self.RATE), rho=self.RHO, gamma=self.GAMMA)
            inputs = torch.diag(torch.tensor(curves[rank], dtype=torch.float64) ** 0.25)

            def closure():
                loss = model(inputs).pow(4).sum() / 4
                loss.backward()
                return loss

            for _ in range(5):
                optimizer.zero_grad(set_to_none=True)
                optimizer.step(closure)
            torch.testing.assert_close(plain[0].weight[0], torch.tensor(w, dtype=torch.float64), rtol=1e-10, atol=0)

        self.assertEqual(ranks(2, work), [0, 0])

    def test_the_inner_optimizer_may_be_shared_by_ranks_and_restored(self):
        def train(make, restart):
            torch.manual_seed(1)
            model = torch.nn.Sequential(torch.nn.Linear(2, 3), torch.nn.Linear(3, 1)).double()
            data = torch.randn(8, 2, dtype=torch.float64)
            base = make(model.parameters())
            optimizer = WSAM(model, base, rho=self.RHO, gamma=self.GAMMA, max_norm=1.0)

            def closure():
                loss = (model(data) - data.prod(1, keepdim=True)).square().mean()
                loss.backward()
                return loss

            for step in range(1, STEPS + 1):
                optimizer.step(closure)
                if step == 37:
                    base = restart(base, make(model.parameters()))
                    optimizer = WSAM(model, base, rho=self.RHO, gamma=self.GAMMA, max_norm=1.0)
            return torch.cat([parameter.detach().flatten() for parameter in model.parameters()])

        def work(_):
            alone = train(partial(torch.optim.AdamW, lr=0.01), lambda former, _: former)
            shared = train(partial(ZeroRedundancyOptimizer, optimizer_class=torch.optim.AdamW, lr=0.01), restored)
            torch.testing.assert_close(shared, alone, rtol=1e-11, atol=1e-13)

        self.assertEqual(ranks(2, work), [0, 0])

    def test_a_step_that_is_cut_short_changes_nothing(self):
        model = bowl()
        optimizer = WSAM(model, torch.optim.SGD(model.parameters(), lr=1.0))
        calls = []

        def closure():
            calls.append(model[0].weight.tolist())
            if len(calls) == 2:
                raise ConnectionError("a peer died")
            loss = model[0].weight.square().sum()
            loss.backward()
            return loss

        with self.assertRaises(ConnectionError):
            optimizer.step(closure)
        self.assertNotEqual(calls[0], calls[1])
        self.assertEqual(model[0].weight.tolist(), [[1.5, -2.0]])

    def test_a_scheduler_and_a_restored_state_reach_the_inner_optimizer(self):
        model = bowl()
        base = torch.optim.AdamW(model.parameters(), lr=0.1)
        optimizer = WSAM(model, base)
        optimizer.param_groups[0]["lr"] = 0.01
        self.assertEqual(base.param_groups[0]["lr"], 0.01)
        optimizer.load_state_dict(optimizer.state_dict())
        optimizer.param_groups[0]["lr"] = 0.02
        self.assertEqual(base.param_groups[0]["lr"], 0.02)

    def test_batch_normalisation_remembers_the_first_pass_alone(self):
        torch.manual_seed(1)
        model = torch.nn.Sequential(torch.nn.Linear(3, 4), torch.nn.BatchNorm1d(4))
        data = torch.randn(8, 3)
        expected = torch.nn.BatchNorm1d(4)
        expected(model[0](data))
        optimizer = WSAM(model, torch.optim.SGD(model.parameters(), lr=0.1), rho=1.0)

        def closure():
            loss = model(data).pow(3).sum()
            loss.backward()
            return loss

        optimizer.step(closure)
        self.assertTrue(torch.equal(model[1].running_mean, expected.running_mean))
        self.assertEqual(model[1].num_batches_tracked, 1)


if __name__ == "__main__":
    unittest.main()
