"""Calls Megatron's `pretrain` as its script for GPT does, in 0.17 and 0.21, and takes the same flags. It has no line for Muster.

Each rank prints the samples and the weights that it begins a step with. It waits in step N while a file `hold-N` exists, and a file
`kill-in-save-N` kills rank 1 once, while Megatron makes the sharded state dict after step N.
"""

import hashlib
import os
import signal
import sys
import time
from functools import partialmethod
from pathlib import Path

import torch
from megatron.core import parallel_state
from megatron.core.enums import ModelType
from megatron.core.models.gpt import GPTModel, gpt_layer_specs
from megatron.training import arguments, get_args, global_vars, inprocess_restart, pretrain

sys.path.append(str(Path(__file__).parents[2] / "frameworks"))
import snapshot_waits  # noqa: F401

IS_FORMER = not hasattr(global_vars, "get_run_config")
LENGTH = 16
begun = 0  # the newest step


class Tokens(torch.utils.data.Dataset):
    def __len__(self):
        return 1 << 20

    def __getitem__(self, index):
        tokens = (index + torch.arange(LENGTH + 1) * (1 + index % 5)) % 127
        return {"index": index, "tokens": tokens[:-1], "labels": tokens[1:]}


def datasets(sizes, vp_stage=None):
    return Tokens(), Tokens(), Tokens()


def say(line):
    os.write(1, f"{line}\n".encode())


def loss_of(losses):
    total, count = losses.float().sum(), torch.tensor(losses.numel(), dtype=torch.int, device=losses.device)
    return total, count, {"lm loss": torch.stack([total.detach(), count])}


def compare_with_export(model):
    from megatron.core.utils import unwrap_model
    from safetensors.torch import load_file

    own = {name: each.cpu() for name, each in unwrap_model(model).state_dict().items() if torch.is_tensor(each) and each.numel()}
    exported = load_file("model.safetensors")
    is_same = own.keys() == exported.keys() and all(torch.equal(own[name], exported[name]) for name in own)
    say(f"the export of model is {'the same' if is_same else f'different: {own.keys() ^ exported.keys()}'}")


def forward(batches, model):
    global begun
    batch = next(batches)
    tokens, labels = batch["tokens"].cuda(), batch["labels"].cuda()
    output = model(tokens, torch.arange(LENGTH, device="cuda").expand_as(tokens), None, labels=labels)
    step = (get_args().curr_iteration if IS_FORMER else global_vars.get_train_state().iteration) + 1
    if model.training and not parallel_state.get_tensor_model_parallel_rank() and parallel_state.is_pipeline_first_stage():
        say(f"samples of step {step}: {batch['index'].tolist()}")
    if model.training and step != begun:
        if not begun:
            say(f"device: {torch.cuda.get_device_name()}")
            if Path("model.safetensors").exists():
                compare_with_export(model)
        begun = step
        state = [*model.parameters(), *(each for name, each in model.module.named_buffers() if "expert_bias" in name)]
        digest = hashlib.sha256(b"".join(each.detach().float().cpu().numpy().tobytes() for each in state))
        say(f"weights of rank {torch.distributed.get_rank()} after step {step - 1}: {digest.hexdigest()[:16]}")
        while Path(f"hold-{step}").exists():
            if getattr(getattr(sys.modules.get("muster._recovery.stop"), "_stop", None), "_halted", False):
                Path(f"halted-{step}-{torch.distributed.get_rank()}").touch()  # the test lets the step end only then
            time.sleep(0.05)
    return output, loss_of


def sharded_state_dict(model, plain, *given, **named):
    trap = Path(f"kill-in-save-{begun}")
    if torch.distributed.get_rank() == 1 and trap.exists():
        trap.unlink()
        os.kill(os.getpid(), signal.SIGKILL)
    return plain(model, *given, **named)


def former_model(pre_process=True, post_process=True, vp_stage=None, config=None, pg_collection=None):
    args = get_args()
    layer = gpt_layer_specs.get_gpt_layer_local_spec(args.num_experts, normalization=args.normalization)
    config = config or arguments.core_transformer_config_from_args(args)
    ends = {"pre_process": pre_process, "post_process": post_process, "share_embeddings_and_output_weights": True}
    return GPTModel(config, layer, args.padded_vocab_size, LENGTH, **ends)


if __name__ == "__main__":
    datasets.is_distributed = True
    GPTModel.sharded_state_dict = partialmethod(sharded_state_dict, GPTModel.sharded_state_dict)
    train, store = inprocess_restart.maybe_wrap_for_inprocess_restart(pretrain)
    if IS_FORMER:
        train(datasets, former_model, ModelType.encoder_or_decoder, forward, store=store)
    else:
        from megatron.training import argument_utils

        args = arguments.parse_and_validate_args()
        model, data = argument_utils.gpt_config_from_args(args), argument_utils.gpt_data_config_from_args(args)
        config = argument_utils.pretrain_cfg_container_from_args(args, model, data_cfg=data)
        global_vars.set_run_config(config)
        train(config, datasets, ModelType.encoder_or_decoder, forward, store=store)
