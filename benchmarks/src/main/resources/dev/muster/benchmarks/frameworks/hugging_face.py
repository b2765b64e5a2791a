"""What the scripts for Trainer and TRL share."""

from __future__ import annotations

import os
from typing import Any

import probe
import task
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import LlamaConfig, LlamaForCausalLM, PreTrainedTokenizerFast, Trainer, TrainerCallback, set_seed
from transformers.trainer_utils import get_last_checkpoint

ARGUMENTS: dict[str, Any] = {
    "output_dir": "out",
    "max_steps": probe.STEPS,
    "per_device_train_batch_size": task.BATCH // 2,
    "gradient_accumulation_steps": 2,
    "learning_rate": 1e-3,
    "lr_scheduler_type": "inverse_sqrt",
    "warmup_steps": 5,
    "logging_steps": 1,
    "eval_strategy": "steps",
    "eval_steps": probe.EVERY,
    "save_steps": probe.EVERY,
    "save_total_limit": 2,
    "use_cpu": True,
    "report_to": "none",
    "disable_tqdm": True,
}


class Probe(TrainerCallback):
    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        probe.begin()

    def on_step_end(self, args: Any, state: Any, control: Any, model: Any = None, **_: Any) -> None:
        probe.step(state.global_step, model)

    def on_log(self, args: Any, state: Any, control: Any, logs: Any = None, **_: Any) -> None:
        if "loss" in logs:
            probe.loss(state.global_step, logs["loss"])


def llama(**other_sizes: int) -> LlamaForCausalLM:
    set_seed(1)
    sizes = {"hidden_size": task.WIDTH, "intermediate_size": 4 * task.WIDTH, "num_hidden_layers": 2, "num_attention_heads": 4}
    model = LlamaForCausalLM(LlamaConfig(vocab_size=task.VOCABULARY, attention_dropout=0.1, **{**sizes, **other_sizes}))
    probe.watch(model.model.norm)  # TRL computes its loss without calling lm_head
    return model


def tokenizer() -> PreTrainedTokenizerFast:
    words = Tokenizer(models.WordLevel({f"w{number}": number for number in range(task.VOCABULARY)}, unk_token="w0"))
    words.pre_tokenizer = pre_tokenizers.Whitespace()
    return PreTrainedTokenizerFast(tokenizer_object=words, eos_token="w255", pad_token="w254")


def train(trainer: Trainer) -> None:
    os.makedirs("out", exist_ok=True)
    trainer.add_callback(Probe())
    trainer.train(resume_from_checkpoint=get_last_checkpoint("out"))
