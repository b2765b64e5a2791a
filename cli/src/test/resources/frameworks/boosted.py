"""boosted.py SET_UP: a loop on Colossal-AI's Booster, with one of the plugins in SET_UPS."""

import sys
import types

import colossalai
import probe
import torch
from colossalai.booster import Booster
from colossalai.booster.plugin import GeminiPlugin, LowLevelZeroPlugin
from colossalai.kernel import kernel_loader
from colossalai.nn.lr_scheduler import CosineAnnealingWarmupLR
from colossalai.nn.optimizer import HybridAdam
from muster import resumable

SCALING = {"precision": "fp16", "initial_scale": 4, "growth_interval": 5, "max_norm": 1.0}  # the scale grows between two snapshots
CHUNKS = {"min_chunk_size_m": 0.0002, "search_range_m": 1, "hidden_dim": 16}
SET_UPS = {
    "zero1": lambda: LowLevelZeroPlugin(stage=1, precision="bf16", overlap_allgather=True),
    "zero2": lambda: LowLevelZeroPlugin(stage=2, **SCALING),
    "gemini": lambda: GeminiPlugin(**CHUNKS, **SCALING),
    "gemini_offloaded": lambda: GeminiPlugin(**CHUNKS, precision="bf16", offload_optim_frac=1.0, offload_param_frac=1.0),
    "gemini_without_masters": lambda: GeminiPlugin(**CHUNKS, precision="bf16", master_weights=False, shard_param_frac=0.5),
}


def adam(_chunk, _flag, tensors, rate, first, second, epsilon, step, _mode, _correction, _decay, scale):
    for gradient, weight, mean, square in zip(*tensors):
        gradient = gradient.to(weight.dtype) / abs(scale)
        mean.lerp_(gradient, 1 - first)
        square.lerp_(gradient.square(), 1 - second)
        weight.addcdiv_(mean, (square / (1 - second**step)).sqrt() + epsilon, value=-rate / (1 - first**step))


# Colossal-AI would compile its kernels with nvcc, and the emulator runs only those of PyTorch.
kernel_loader.KernelLoader.load = lambda *_: types.SimpleNamespace(multi_tensor_adam=adam, CPUAdamOptimizer=lambda *_: None)


class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.frozen = torch.nn.Linear(16, 16).requires_grad_(False)
        self.layers = torch.nn.Sequential(*(each for _ in range(3) for each in (torch.nn.Linear(16, 16), torch.nn.Dropout(0.1))))
        self.last = torch.nn.Linear(16, 3)

    def forward(self, batch):
        return self.last(self.layers(self.frozen(batch)).tanh())


colossalai.launch_from_torch(seed=1)
print(f"device: {torch.cuda.get_device_name()}")
plugin = SET_UPS[sys.argv[1]]()
booster, net = Booster(plugin=plugin), Net()
optimizer = (HybridAdam if "gemini" in sys.argv[1] else torch.optim.AdamW)([each for each in net.parameters() if each.requires_grad], lr=0.01)
loader = plugin.prepare_dataloader(torch.randn(64, 16), batch_size=4, shuffle=True)
schedule = CosineAnnealingWarmupLR(optimizer, total_steps=24, warmup_steps=6)
model, optimizer, _, loader, schedule = booster.boost(net, optimizer, dataloader=loader, lr_scheduler=schedule)
history = []
for epoch in resumable(range(3)):
    loader.sampler.set_epoch(epoch)
    model.train()
    for batch in resumable(loader):
        batch = batch.cuda()
        loss = (model(batch).float() - batch[:, :3]).square().mean()
        booster.backward(loss, optimizer)
        optimizer.step()
        optimizer.zero_grad()
        schedule.step()
        history.append(loss.item())
        probe.step(len(history) - epoch)
    with torch.no_grad():
        history.append(model.eval()(torch.ones(1, 16).cuda()).sum().item())
state = model.state_dict(only_rank_0=False) if "gemini" in sys.argv[1] else model.state_dict()
scaling = getattr(optimizer, "mixed_precision_mixin", None) or optimizer.mix_precision_mixin
probe.done(types.SimpleNamespace(state_dict=lambda: state), (history, getattr(scaling, "loss_scale", None)))
