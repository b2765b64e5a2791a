"""Under FSDP no rank holds the whole model for Muster's sake, in a snapshot or in a recovery. Ranks are forks, on CPUs."""

from __future__ import annotations

import functools
import os
import sys
import types
import weakref
from pathlib import Path
from typing import Any

import pytest
import torch
import torch.distributed as dist
from accelerate import FullyShardedDataParallelPlugin, PartialState
from accelerate.utils import fsdp2_prepare_model
from muster._frameworks import shards
from muster._frameworks.trainer.sharding import Unsharded
from muster._frameworks.trainer.support import has_tensor_subclass
from muster._snapshots.capture import Capture
from muster._snapshots.folder import Folder
from muster._state.collective_state_dict import collectives
from muster._tensors.parts import stored
from peft import LoraConfig, get_peft_model
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import FullyShardedDataParallel, ShardingStrategy, fully_shard
from torch.distributed.fsdp.wrap import ModuleWrapPolicy
from torch.utils._python_dispatch import TorchDispatchMode
from transformers import LlamaConfig, LlamaForCausalLM

sys.path.insert(0, str(Path(__file__).parents[1]))
from processes import ranks

WIDTH, LAYERS = 127, 4  # no number of ranks divides the width
STATE_BYTES = 12 * LAYERS * WIDTH * WIDTH


def sharded(kind: str, seed: int, width: int = WIDTH) -> tuple[nn.Module, torch.optim.Optimizer]:
    torch.manual_seed(seed)
    model: Any = nn.Sequential(*(nn.Linear(width, width) for _ in range(LAYERS)), nn.BatchNorm1d(width))
    model[0].bias.requires_grad_(kind == "flat")  # a flat parameter cannot be partly frozen
    mesh = init_device_mesh("cpu", (2, 2), mesh_dim_names=("replicas", "shards")) if "hybrid" in kind else init_device_mesh("cpu", (4,))
    if kind.startswith("fsdp2"):
        for layer in (*model[:LAYERS], model):
            fully_shard(layer, mesh=mesh)
    else:
        strategy = ShardingStrategy[{"hybrid": "HYBRID_SHARD", "zero2": "SHARD_GRAD_OP", "whole": "NO_SHARD"}.get(kind, "FULL_SHARD")]
        options = {"sharding_strategy": strategy, "use_orig_params": kind != "flat", "device_mesh": mesh, "device_id": torch.device("cpu")}
        model = FullyShardedDataParallel(model, auto_wrap_policy=ModuleWrapPolicy([nn.Linear]), **options)
    return model, torch.optim.AdamW(model.parameters(), lr=0.01)


def step(model: nn.Module, optimizer: torch.optim.Optimizer, number: int) -> float:
    loss = model.train()(torch.randn(3, WIDTH, generator=torch.Generator().manual_seed(number * 4 + dist.get_rank()))).exp().mean()
    loss.backward()
    optimizer.step()
    optimizer.zero_grad()
    return float(loss.detach())


@torch.no_grad()
def evaluate(model: nn.Module) -> float:
    return float(model.eval()(torch.ones(1, WIDTH)).sum())


def saved(model: nn.Module, optimizer: torch.optim.Optimizer, folder: Path) -> dict[str, torch.Tensor]:
    with Capture(folder / f"save-{dist.get_rank()}") as capture:
        shards.save(model, [optimizer], folder / f"save-{dist.get_rank()}")
    return {name: torch.cat(pieces) for name, pieces in capture.files().items()}


def on_own_host(folder: Path, files: dict[str, torch.Tensor]) -> Folder:
    return Folder(folder / f"host-{dist.get_rank()}", files)


@pytest.mark.parametrize("kind", ["fsdp2", "fsdp2 hybrid", "views", "flat", "hybrid", "zero2", "whole"])
def test_each_rank_saves_a_quarter_and_continues_exactly_from_it(tmp_path: Path, kind: str) -> None:
    def work(_: int) -> None:
        model, optimizer = sharded(kind, seed=1)
        step(model, optimizer, 1)
        evaluate(model)
        before = collectives()
        files = saved(model, optimizer, tmp_path)
        assert collectives() == before
        assert 0.2 < sum(map(len, files.values())) / STATE_BYTES < 0.35
        resumed = sharded(kind, seed=2)
        evaluate(resumed[0])  # leaves layers gathered
        shards.load(resumed[0], [resumed[1]], on_own_host(tmp_path, files))
        for number in (2, 3):
            assert step(*resumed, number) == step(model, optimizer, number)
        assert evaluate(resumed[0]) == evaluate(model)

    assert ranks(4, work) == [0] * 4


def test_shards_of_another_model_are_refused(tmp_path: Path) -> None:
    def work(_: int) -> None:
        folder = on_own_host(tmp_path, saved(*sharded("fsdp2", seed=1), tmp_path))
        model, optimizer = sharded("fsdp2", seed=1, width=4)
        with pytest.raises(RuntimeError, match=r"its sharding has changed: .*0.weight \(was \[3., 127\], is \[1, 4\]\)"):
            shards.load(model, [optimizer], folder)

    assert ranks(4, work) == [0] * 4


def test_an_added_frozen_layer_loads_if_the_model_is_also_reached_through_its_wrapper(tmp_path: Path) -> None:
    def both(*layers: nn.Module) -> tuple[nn.Module, torch.optim.Optimizer]:
        net = nn.Sequential(*layers)
        return nn.ModuleList([net, nn.parallel.DistributedDataParallel(net)]), torch.optim.AdamW(net.parameters())

    def work(_: int) -> None:
        folder = on_own_host(tmp_path, saved(*both(nn.Linear(2, 2)), tmp_path))
        model, optimizer = both(nn.Linear(2, 2), nn.Linear(2, 2).requires_grad_(False))
        assert shards.load(model, [optimizer], folder) == ["0.1.weight", "0.1.bias"]

    assert ranks(1, work) == [0]


class Allocations(TorchDispatchMode):
    """The largest number of elements that an operator has returned in new memory."""

    largest = 0

    def __torch_dispatch__(self, function: Any, _: Any, arguments: Any = (), named: Any = None) -> Any:
        result = function(*arguments, **(named or {}))
        if isinstance(result, torch.Tensor) and not (result.is_meta or function.is_view or function._schema.is_mutable):
            self.largest = max(self.largest, stored(result).numel())
        return result


VOCABULARY, HIDDEN = 101, 16
TOKENS = torch.arange(8)[None]


def llama(kind: str) -> Any:
    torch.manual_seed(1)
    sizes = {"vocab_size": VOCABULARY, "hidden_size": HIDDEN, "intermediate_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2}
    model = LlamaForCausalLM(LlamaConfig(tie_word_embeddings="tied" in kind, **sizes)).to(torch.bfloat16)
    return get_peft_model(model, LoraConfig(r=2, target_modules=["q_proj"], init_lora_weights=False)) if "lora" in kind else model


def accelerator_for(kind: str) -> Any:
    os.environ.update(RANK=str(dist.get_rank()), WORLD_SIZE="2", LOCAL_WORLD_SIZE="2")
    PartialState(cpu=True)
    plugin = FullyShardedDataParallelPlugin(
        fsdp_version=2,
        auto_wrap_policy="transformer_based_wrap",
        cpu_ram_efficient_loading="efficient" in kind,
        ignored_modules=".*layers.0.mlp" if "ignored" in kind else None,
    )
    place = {"process_index": dist.get_rank(), "num_processes": 2, "is_main_process": dist.get_rank() == 0, "device": torch.device("cpu")}
    return types.SimpleNamespace(state=types.SimpleNamespace(fsdp_plugin=plugin), mixed_precision="bf16", **place)


def described(model: nn.Module, with_weights: bool = True) -> Any:
    parameters = [(name, each.dtype, each.requires_grad, with_weights and stored(each).tolist()) for name, each in model.named_parameters()]
    return parameters, [(name, each.tolist()) for name, each in model.named_buffers()]


@pytest.mark.parametrize("kind", ["plain", "tied", "tied lora", "ignored", "efficient", "efficient tied", "efficient lora"])
def test_a_recovery_shards_as_accelerate_does_and_allocates_only_shards(kind: str) -> None:
    def work(rank: int) -> None:
        accelerator, model = accelerator_for(kind), llama(kind)
        stock, unsharded = fsdp2_prepare_model(accelerator, llama(kind)), Unsharded(model)
        whole = weakref.ref(model.get_input_embeddings().weight.untyped_storage())
        shard = functools.partial(unsharded.shard, fsdp2_prepare_model, accelerator, model)
        assert described(shard(is_restored=False)) == described(stock)
        assert whole() is None
        assert unsharded.can_start_over(rank, 2) == ("efficient" not in kind)
        assert not unsharded.can_start_over(1 - rank, 2)
        for is_restored in (True,) if "efficient" in kind else (False, True):
            for parameter in model.parameters():
                stored(parameter).detach().add_(1)
            unsharded.put_back()
            with Allocations() as allocations:
                shard(is_restored=is_restored)
            assert allocations.largest == (VOCABULARY + 1) // 2 * HIDDEN
            assert described(model, not is_restored) == described(stock, not is_restored)
        model.load_state_dict(stock.state_dict())
        with torch.autocast("cpu"):
            assert torch.equal(model(TOKENS).logits, stock(TOKENS).logits)
        unsharded.free()
        assert not unsharded.can_start_over(rank, 2)

    assert ranks(2, work) == [0, 0]


class Tagged(torch.Tensor):
    """Stands for a weight of torchao."""


def test_a_model_with_a_tensor_subclass_is_sharded_again_from_its_whole_weights() -> None:
    def tagged() -> Any:
        model = llama("plain")
        model.lm_head.weight = nn.Parameter(model.lm_head.weight.detach().as_subclass(Tagged))
        return model

    def work(rank: int) -> None:
        accelerator, model = accelerator_for("plain"), tagged()
        assert has_tensor_subclass(model)
        stock, unsharded = fsdp2_prepare_model(accelerator, tagged()), Unsharded(model)
        for _ in range(2):
            assert described(unsharded.shard(fsdp2_prepare_model, accelerator, model, is_restored=False)) == described(stock)
            for parameter in model.parameters():
                stored(parameter).detach().add_(1)
            unsharded.put_back()
            assert unsharded.can_start_over(1 - rank, 2)

    assert ranks(2, work) == [0, 0]
