"""A wrapped loop or a Trainer whose mishaps are set by variables, so that each start of one run can have others.

MISHAP: words, of which `once-…` ones happen in one process only. HOLD: the step, or `after`, at which rank 0 waits for a stop.
"""

import os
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


def stepped(step):
    if dist.get_rank() == 0:
        if step != "after":
            with open("steps", "a") as file:
                print(step, file=file)
        if os.environ.get("HOLD") == str(step):
            open("held", "w").close()
            while os.path.exists("held"):
                time.sleep(0.02)


def loop(kind):
    dist.init_process_group("gloo")
    net = torch.nn.Linear(8, 8)
    model = torch.nn.parallel.DistributedDataParallel(net)
    optimizer = torch.optim.SGD(model.parameters(), 0.1) if "sgd" in kind else torch.optim.AdamW(model.parameters())
    helper = torch.nn.LayerNorm(8).requires_grad_(False) if happens("added-module") else None  # noqa: F841
    loader = torch.utils.data.DataLoader(torch.randn(4 * EPOCH, 8), batch_size=4)
    done, mark = 0, Mark(0)
    own = sorted(name for name in os.listdir() if name.startswith("epoch-"))
    if own:
        weights, moments, done = torch.load(own[-1])
        net.load_state_dict(weights)
        optimizer.load_state_dict(moments)
    for epoch in resumable(range(done, STEPS // EPOCH)):
        for rows in resumable(loader):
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


torch.manual_seed(0)
trained = trainer() if sys.argv[1] == "trainer" else loop(sys.argv[1])
stepped("after")
if dist.get_rank() == 0:
    with open("result", "w") as file:
        print(trained.weight.double().sum().item().hex(), file=file)
dist.barrier()
dist.destroy_process_group()
