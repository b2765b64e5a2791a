"""TRL's SFTTrainer with LoRA on a pretrained model, which it loads by name."""

import types

from datasets import Dataset
from peft import LoraConfig, get_peft_model_state_dict
from transformers import TrainerCallback, set_seed
from trl import SFTConfig, SFTTrainer

# isort: split
import probe  # last: what is imported after it is not preloaded


class Probe(TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        probe.step(state.global_step)


set_seed(1)
trainer = SFTTrainer(
    "distilbert/distilgpt2",
    SFTConfig("out", max_steps=6, per_device_train_batch_size=2, learning_rate=1e-3, logging_steps=2, bf16=False, use_cpu=True, disable_tqdm=True),
    train_dataset=Dataset.from_dict({"text": [f"The number after {number} is {number + 1}." for number in range(32)]}),
    peft_config=LoraConfig(r=4, lora_dropout=0.1, fan_in_fan_out=True, task_type="CAUSAL_LM"),
    callbacks=[Probe()],
)
trainer.train()
history = [{key: value for key, value in line.items() if "second" not in key and "time" not in key} for line in trainer.state.log_history]
probe.done(types.SimpleNamespace(state_dict=lambda: get_peft_model_state_dict(trainer.model)), history)
