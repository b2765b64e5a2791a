"""A loop or a framework's Trainer whose mishaps are set by variables, so that each start of one run can have others.

MISHAP: words, of which `once-…` ones happen in one process only. HOLD: the step, or `after`, at which rank 0 waits for a stop.
DIE: the step at which rank 0 exits.
"""

import glob
import os
import re
import sys
import time

import torch
import torch.distributed as dist
from muster import resumable

STEPS, EPOCH = 24, 8
MISHAPS = os.environ.get("MISHAP", "").split()


def happens(word):
    if f"once-{word}" in MISHAPS and dist.get_rank() == 0 and not os.path.exists(word):
        open(word, "w").close()
        return True
    return word in MISHAPS


class Mark:
    def __init__(self, step):
        self.step = step

    def __reduce__(self):
        if self.step == 8 and happens("save-fails"):
            raise OSError(28, "No space left on device")
        return loaded, (self.step,)


def loaded(step):
    if happens("load-fails") or happens(f"load-of-{step}-fails"):
        raise KeyError(f"mark {step}")
    if happens("load-times-out"):
        raise TimeoutError("the tracking server has not answered")
    return Mark(step)


def trains(step):
    if dist.get_rank() == 0:
        with open("steps", "a") as file:
            print(step, file=file)


def holds(step):
    if dist.get_rank() == 0 and os.environ.get("DIE") == str(step):
        os._exit(1)
    if dist.get_rank() == 0 and os.environ.get("HOLD") == str(step):
        open("held", "w").close()
        while os.path.exists("held"):
            time.sleep(0.02)


def stepped(step):
    trains(step)
    holds(step)


def loop(kind):
    dist.init_process_group("gloo")
    net = torch.nn.Linear(8, 8)
    model = torch.nn.parallel.DistributedDataParallel(net)
    optimizer = torch.optim.SGD(model.parameters(), 0.1) if "sgd" in kind else torch.optim.AdamW(model.parameters())
    helper = torch.nn.LayerNorm(8).requires_grad_(False) if happens("added-module") else None
    if happens("added-module"):  # a frozen one alone would be accepted
        optimizer.param_groups[0]["params"].append(helper.weight.requires_grad_())
    loader = torch.utils.data.DataLoader(torch.randn(4 * EPOCH, 8), batch_size=4)
    done, mark = 0, Mark(0)
    own = sorted(name for name in os.listdir() if name.startswith("epoch-"))
    if own:
        weights, moments, done = torch.load(own[-1])
        net.load_state_dict(weights)
        optimizer.load_state_dict(moments)
    wrap = iter if happens("unwrapped") else resumable
    for epoch in wrap(range(done, STEPS // EPOCH)):
        for rows in wrap(loader):
            optimizer.zero_grad()
            (model(rows) - rows).square().mean().backward()
            optimizer.step()
            mark = Mark(max(mark.step, epoch * EPOCH) + 1)
            stepped(mark.step)
        if "own" in kind and dist.get_rank() == 0:
            torch.save((net.state_dict(), optimizer.state_dict(), epoch + 1), f"epoch-{epoch + 1}.pt")
    return net


def trainer():
    from transformers import Trainer, TrainerCallback, TrainingArguments
    from transformers.trainer_utils import get_last_checkpoint

    class Model(torch.nn.Linear):
        def forward(self, x, labels):
            return {"loss": (super().forward(x) - labels).square().mean()}

    class Watch(TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            stepped(state.global_step)

    os.makedirs("out", exist_ok=True)
    net, data = Model(8, 8), [{"x": x, "labels": x} for x in torch.randn(128, 8)]
    args = TrainingArguments("out", max_steps=STEPS, save_steps=4, use_cpu=True, disable_tqdm=True, report_to="none")
    Trainer(net, args, train_dataset=data, callbacks=[Watch]).train(resume_from_checkpoint=get_last_checkpoint("out"))
    return net


def fit():
    import lightning

    class Module(lightning.LightningModule):
        def __init__(self, token):
            super().__init__()
            self.save_hyperparameters()
            self.net = torch.nn.Linear(8, 8)

        def training_step(self, rows):
            trains(self.global_step + 1)
            return (self.net(rows) - rows).square().mean()

        def on_train_batch_end(self, *_):
            holds(self.global_step)  # in the tail, which a resume in place repeats

        def on_load_checkpoint(self, checkpoint):
            assert checkpoint["hyper_parameters"]["token"] == sys.argv[-1]

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters())

    module, loader = Module(sys.argv[-1]), torch.utils.data.DataLoader(torch.randn(8 * EPOCH, 8), batch_size=4)
    saver = lightning.pytorch.callbacks.ModelCheckpoint("out", "checkpoint-{step}", auto_insert_metric_name=False, save_top_k=-1)
    own = sorted(glob.glob("out/*.ckpt"), key=lambda path: int(re.search(r"\d+", path)[0]))
    quiet = dict.fromkeys(("logger", "enable_progress_bar", "enable_model_summary"), False)
    fitter = lightning.Trainer(accelerator="cpu", devices=2, max_epochs=STEPS // EPOCH, callbacks=[saver], **quiet)
    fitter.fit(module, loader, ckpt_path=own[-1] if own else None)
    return module.net


torch.manual_seed(0)
trained = trainer() if sys.argv[1] == "trainer" else fit() if sys.argv[1] == "lightning" else loop(sys.argv[1])
holds("after")
if dist.get_rank() == 0:
    with open("result", "w") as file:
        print(trained.weight.double().sum().item().hex(), file=file)
dist.barrier()
dist.destroy_process_group()
