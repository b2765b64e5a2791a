"""One small training in each kind of script. The options --save-at and --load do by hand what Muster does with its checkpoints.

Rank 0 prints the weights after each step, with their moving average. All ranks wait in step N while a file `hold-N` exists. A process
that has loaded a checkpoint compares its weights with the files `model.safetensors` and `average.safetensors`.
"""

import argparse
import copy
import hashlib
import os
import time
from pathlib import Path

import muster
import torch
import torch.distributed as dist
from muster import resumable
from safetensors.torch import load_file

parser = argparse.ArgumentParser()
parser.add_argument("kind")
parser.add_argument("--lr", type=float, default=0.01)
parser.add_argument("--steps", type=int, default=9)
parser.add_argument("--edit", default="", help="helper: another class with a frozen module; wide: another shape")
parser.add_argument("--save-at", type=int)
parser.add_argument("--load")
args = parser.parse_args()
RANK, SIZE, BATCH = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"]), 4
torch.manual_seed(0)
DATA = torch.randn(96, 6)


class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        width = 9 if args.edit == "wide" else 7
        first, last = torch.nn.Linear(6, width), torch.nn.Linear(width, 6)
        if args.edit == "helper":
            self.helper = torch.nn.Linear(3, 3).requires_grad_(False)
        self.first, self.last = first, last
        self.register_buffer("scale", torch.full([6], 0.5))

    def forward(self, rows, labels=None):
        return {"loss": (self.last(self.first(rows).tanh()) * self.scale - rows).square().mean()}


class RenamedNet(Net):
    pass


def new_net():
    return RenamedNet() if args.edit else Net()


def say(line):
    os.write(1, f"{line}\n".encode())


def whole(tensor):
    if hasattr(tensor, "ds_tensor"):
        import deepspeed

        with deepspeed.zero.GatheredParameters([tensor]):
            return tensor.detach().clone()
    return (tensor.full_tensor() if hasattr(tensor, "full_tensor") else tensor).detach()


def tensors_of(net):
    return {name: whole(each) for name, each in (*net.named_parameters(), *net.named_buffers()) if "helper" not in name}


def stepped(step, net, average=None):
    tensors = [*tensors_of(net).values(), *(tensors_of(average).values() if average else ())]
    if RANK == 0:
        say(f"weights of rank 0 after step {step}: {hashlib.sha256(b''.join(each.numpy().tobytes() for each in tensors)).hexdigest()[:16]}")
    while Path(f"hold-{step}").exists():
        time.sleep(0.05)


def compare(**nets):
    for name, net in nets.items():
        own, exported = tensors_of(net), load_file(f"{name}.safetensors")
        is_same = own.keys() == exported.keys() and all(torch.equal(own[key], exported[key]) for key in own)
        say(f"the export of {name} is {'the same' if is_same else 'different'}")


def rows_of(step):
    return DATA[(step * SIZE + RANK) * BATCH % 96 :][:BATCH]


def decay(step):
    return 1 / (1 + 0.1 * step)


def optimizer_of(net):
    optimizer = torch.optim.AdamW(net.parameters(), args.lr)
    return optimizer, torch.optim.lr_scheduler.LambdaLR(optimizer, decay)


def set_rate(optimizer, scheduler):
    """What a user does after loading her own checkpoint."""
    scheduler.base_lrs = [args.lr] * len(optimizer.param_groups)
    for group, formula in zip(optimizer.param_groups, scheduler.lr_lambdas):
        group.update(initial_lr=args.lr, lr=args.lr * formula(scheduler.last_epoch))


@torch.no_grad()
def follow(average, net):
    for mean, each in zip(average.parameters(), net.parameters()):
        mean.lerp_(each, 0.1)


def own_loop(net, average, optimizer, scheduler):
    """Returns the steps that are done, and a function that saves."""
    from torch.distributed.tensor import distribute_tensor

    def like(own, saved):
        return distribute_tensor(saved, own.device_mesh, own.placements) if hasattr(own, "device_mesh") and saved.dim() else saved

    def save(step):
        state = optimizer.state_dict()
        state["state"] = {at: {key: whole(each) for key, each in of.items()} for at, of in state["state"].items()}
        states = {"model": tensors_of(net), "average": tensors_of(average), "optimizer": state, "scheduler": scheduler.state_dict()}
        if RANK == 0:
            Path("own").mkdir()
            torch.save({**states, "step": step}, "own/checkpoint.pt")

    if not args.load:
        return 0, save
    saved, parameters = torch.load(f"{args.load}/checkpoint.pt"), list(net.parameters())
    for name, each in (("model", net), ("average", average)):
        each.load_state_dict({key: like(own, saved[name][key]) for key, own in each.state_dict().items()})
    moments = {at: {key: like(parameters[at], each) for key, each in of.items()} for at, of in saved["optimizer"]["state"].items()}
    optimizer.load_state_dict({**saved["optimizer"], "state": moments})
    scheduler.load_state_dict({**saved["scheduler"], "lr_lambdas": [None]})
    set_rate(optimizer, scheduler)
    compare(model=net, average=average)
    return saved["step"], save


def update(model, optimizer, scheduler, rows):
    optimizer.zero_grad()
    model(rows)["loss"].backward()
    optimizer.step()
    scheduler.step()


def loop(is_sharded=False):
    from torch.distributed.fsdp import fully_shard

    dist.init_process_group("gloo")
    net = new_net()
    average = copy.deepcopy(net).requires_grad_(False)
    if args.edit == "helper":
        another = torch.nn.Linear(2, 2)  # noqa: F841
    if is_sharded:
        mesh = dist.init_device_mesh("cpu", (SIZE,))
        model, average = fully_shard(net, mesh=mesh), fully_shard(average, mesh=mesh)
    else:
        model = torch.nn.parallel.DistributedDataParallel(net)
    optimizer, scheduler = optimizer_of(net)
    step, save = own_loop(net, average, optimizer, scheduler)
    sampler = torch.utils.data.DistributedSampler(range(96))
    loader, skipped = torch.utils.data.DataLoader(range(96), BATCH, sampler=sampler), step
    for epoch in resumable(range(1)):
        sampler.set_epoch(epoch)
        for at, indices in enumerate(resumable(loader)):
            if at < skipped or step == args.steps:
                continue
            say(f"samples of step {step + 1}: {indices.tolist()}")
            update(model, optimizer, scheduler, DATA[indices])
            follow(average, net)
            step += 1
            stepped(step, net, average)
            if step == args.save_at:
                save(step)


def elastic():
    def train(run):
        torch.manual_seed(1)
        net = new_net()
        average = copy.deepcopy(net).requires_grad_(False)
        optimizer, scheduler = optimizer_of(net)
        run.restore(model=net, average=average, optimizer=optimizer, scheduler=scheduler)
        done, save = own_loop(net, average, optimizer, scheduler)
        model = torch.nn.parallel.DistributedDataParallel(net)
        for before in run.steps(args.steps):
            step = before + 1
            if step > done:
                update(model, optimizer, scheduler, rows_of(step))
                follow(average, net)
                stepped(step, net, average)
            if step == args.save_at:
                save(step)

    muster.elastic(train)


def trainer(stage=0):
    from transformers import Trainer, TrainerCallback, TrainingArguments

    class Follows(TrainerCallback):
        def __init__(self, net):
            self.average = None if stage else copy.deepcopy(net).requires_grad_(False)

        def on_train_begin(self, _, state, control, model, optimizer, lr_scheduler, **__):
            if args.load:
                set_rate(optimizer, getattr(lr_scheduler, "scheduler", lr_scheduler))
                compare(model=model)
                if self.average:
                    self.average.load_state_dict(torch.load("own-average.pt"))
                    compare(average=self.average)

        def on_step_end(self, _, state, control, model, **__):
            if self.average:
                follow(self.average, model)
            stepped(state.global_step, model, self.average)
            control.should_save = state.global_step == args.save_at
            if control.should_save and self.average and RANK == 0:
                torch.save(self.average.state_dict(), "own-average.pt")

    zero = {"zero_optimization": {"stage": stage, "reduce_bucket_size": 1000}, "train_batch_size": "auto", "train_micro_batch_size_per_gpu": "auto"}
    if stage:
        import deepspeed

        deepspeed.ops.__compatible_ops__.clear()
    usual = {"use_cpu": True, "disable_tqdm": True, "report_to": "none", "save_strategy": "no", "optim": "adamw_torch"}
    options = TrainingArguments("out", BATCH, max_steps=args.steps, learning_rate=args.lr, deepspeed=zero if stage else None, **usual)
    torch.manual_seed(1)
    net = new_net()
    data = [{"rows": each, "labels": each} for each in DATA]
    Trainer(net, options, train_dataset=data, callbacks=[Follows(net)]).train(resume_from_checkpoint=args.load)
    if args.save_at and RANK == 0:
        Path(f"out/checkpoint-{args.save_at}").rename("own")


def lightning():
    import lightning as library

    class Module(library.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = new_net()

        def training_step(self, *_):
            return self.net(rows_of(self.global_step))["loss"]

        def configure_optimizers(self):
            optimizer, scheduler = optimizer_of(self)
            return {"optimizer": optimizer, "lr_scheduler": {"scheduler": scheduler, "interval": "step"}}

        def on_train_start(self):
            if args.load:
                set_rate(self.trainer.optimizers[0], self.lr_schedulers())
                compare(model=self)

        def on_train_batch_end(self, *_):
            stepped(self.global_step, self)
            if self.global_step == args.save_at:
                self.trainer.save_checkpoint("own/last.ckpt")

    quiet = {"logger": False, "enable_checkpointing": False, "enable_progress_bar": False, "enable_model_summary": False}
    fitter = library.Trainer(accelerator="cpu", devices=SIZE, strategy="ddp", max_steps=args.steps, **quiet)
    fitter.fit(Module(), torch.utils.data.DataLoader(range(96), 2), ckpt_path=args.load and f"{args.load}/last.ckpt")


def engine():
    import deepspeed

    deepspeed.ops.__compatible_ops__.clear()
    adam = {"type": "AdamW", "params": {"lr": args.lr, "torch_adam": True}}
    config = {"train_micro_batch_size_per_gpu": BATCH, "zero_optimization": {"stage": 2, "reduce_bucket_size": 1000}, "optimizer": adam}
    net = new_net()
    model, optimizer, *_ = deepspeed.initialize(model=net, config=config)
    if args.load:
        model.load_checkpoint(args.load)
        optimizer.param_groups[0]["lr"] = args.lr
        compare(model=net)
    for step in muster.deepspeed.steps(model, range(model.global_steps + 1, args.steps + 1)):
        model.backward(model(rows_of(step))["loss"])
        model.step()
        stepped(step, net)
        if step == args.save_at:
            model.save_checkpoint("own")


if __name__ == "__main__":
    KINDS = {"ddp": loop, "fsdp2": lambda: loop(True), "zero3": lambda: trainer(3), "deepspeed": engine}
    KINDS.get(args.kind, globals().get(args.kind))()
    if dist.is_initialized():
        dist.barrier()
        dist.destroy_process_group()
