"""Trainer in the set-up that the arguments name. Its collator draws random numbers, and a callback has state."""

import os
import sys

import deepspeed
import torch
from fp8_layer import Scaling
from resumed_probe import add_zero, done, step, zero_config
from transformers import LlamaConfig, LlamaForCausalLM, Trainer, TrainerCallback, TrainingArguments

WORDS = set(sys.argv[1:])
NOISE = 0.0 if "steady" in WORDS else 0.1


class Average(TrainerCallback):
    def __init__(self):
        self.events = []

    def on_train_begin(self, args, state, control, **_):
        self.first, self.average = state.global_step, torch.zeros(3)

    def on_step_end(self, args, state, control, **_):
        self.average.lerp_(torch.rand(3), NOISE)
        step(state.global_step)

    def on_save(self, args, state, control, **_):
        self.events.append(f"save {state.global_step}")

    def on_epoch_end(self, args, state, control, **_):
        self.events.append(f"epoch {state.global_step}")
        if "generator" in WORDS:
            self.numbers = (number for number in range(3))


class Initializer(TrainerCallback):
    """No version counter shows its writes."""

    def on_train_begin(self, args, state, control, model, **_):
        with deepspeed.zero.GatheredParameters(model.lm_head.weight, modifier_rank=0):
            model.lm_head.weight.data.fill_(0.01)

    def on_epoch_begin(self, args, state, control, model, **_):
        with deepspeed.zero.GatheredParameters(model.model.norm.weight, modifier_rank=0):
            model.model.norm.weight.data.mul_(0.5)


class Stream(torch.utils.data.IterableDataset):
    def __iter__(self):
        return iter(rows)


def collate(batch):
    tokens = torch.stack([row["input_ids"] for row in batch])
    return {"input_ids": tokens * (torch.rand(tokens.shape) >= NOISE), "labels": tokens}


def grpo():
    from datasets import Dataset
    from tokenizers import Tokenizer, models, pre_tokenizers
    from transformers import PreTrainedTokenizerFast
    from trl import GRPOConfig, GRPOTrainer

    words = Tokenizer(models.WordLevel({f"w{number}": number for number in range(32)}, unk_token="w1"))
    words.pre_tokenizer = pre_tokenizers.Whitespace()
    return GRPOTrainer(
        model,
        lambda completions, **_: [float(len(each)) for each in completions],
        GRPOConfig("out", num_generations=2, num_iterations=3, max_completion_length=4, bf16=False, **options),
        Dataset.from_dict({"prompt": [f"w{number} w7" for number in range(3, 15)]}),
        processing_class=PreTrainedTokenizerFast(tokenizer_object=words, pad_token="w0", eos_token="w2"),
        callbacks=[average],
    )


torch.manual_seed(0)
sizes = {"vocab_size": 32, "hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2}
if "wide" in WORDS:
    sizes["intermediate_size"] = 1024
model = LlamaForCausalLM(LlamaConfig(attention_dropout=NOISE, **sizes))
if "fp8" in WORDS:
    model.model.layers[0].mlp.act_fn = Scaling()
rows, average = [{"input_ids": row} for row in torch.randint(32, (32, 8))], Average()
options = {"max_steps": 11, "per_device_train_batch_size": 2, "gradient_accumulation_steps": 2, "learning_rate": 0.01}
options |= {"logging_steps": 3, "save_steps": 5, "save_total_limit": 2, "disable_tqdm": True, "report_to": []}
torch.multiprocessing.set_start_method("fork")  # or a loader's worker would run this script
options |= {"use_cpu": not torch.cuda.is_available(), "dataloader_num_workers": int("workers" in WORDS)}
if "unsaved" in WORDS:
    options["save_strategy"] = "no"
if zero_config(WORDS):
    add_zero(options, WORDS)
if WORDS & {"fsdp1", "fsdp2"}:
    config = {"version": 1 if "fsdp1" in WORDS else 2, "cpu_ram_efficient_loading": "efficient" in WORDS}
    options |= {"fsdp": True, "fsdp_config": {**config, "state_dict_type": f"{'SHARDED' if 'sharded' in WORDS else 'FULL'}_STATE_DICT"}}
if "bf16" in WORDS:
    model, options["bf16"] = model.to(torch.bfloat16), True
if "lora" in WORDS:
    from peft import LoraConfig, get_peft_model

    model = get_peft_model(model, LoraConfig(r=2, target_modules=["q_proj", "v_proj"]))
if "compiled" in WORDS:
    options["torch_compile_backend"] = "eager"
if "qlora" in WORDS:
    from peft import LoraConfig, get_peft_model
    from transformers import BitsAndBytesConfig

    model.save_pretrained(base := f"base{os.environ['RANK']}")
    model = LlamaForCausalLM.from_pretrained(base, quantization_config=BitsAndBytesConfig(load_in_4bit=True))
    model = get_peft_model(model, LoraConfig(r=2, target_modules=["q_proj", "v_proj"]))
if "grpo" in WORDS:
    trainer = grpo()
else:
    trainer = Trainer(model, TrainingArguments("out", **options), collate, Stream() if "stream" in WORDS else rows, callbacks=[average])
if "initializes" in WORDS:
    trainer.add_callback(Initializer())
result = trainer.train()
losses = [line["loss"] for line in trainer.state.log_history if "loss" in line]
done(model, [*losses, result.training_loss], average.first, average.average.tolist(), average.events)
