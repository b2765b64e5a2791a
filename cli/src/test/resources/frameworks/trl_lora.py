"""TRL's SFTTrainer with LoRA and its defaults: bfloat16 and activation checkpointing."""

import torch
from datasets import Dataset
from peft import LoraConfig
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import LlamaConfig, LlamaForCausalLM, PreTrainedTokenizerFast, TrainerCallback, set_seed
from trl import SFTConfig, SFTTrainer

# isort: split
import probe  # last: what is imported after it is not preloaded


class Probe(TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        probe.step(state.global_step)

    def on_substep_end(self, args, state, control, **_):
        probe.mark(f"computing-{state.global_step + 1}")

    def on_prediction_step(self, args, state, control, **_):
        probe.mark(f"evaluating-{state.global_step}")


set_seed(1)
words = Tokenizer(models.WordLevel({f"w{number}": number for number in range(64)}, unk_token="w0"))
words.pre_tokenizer = pre_tokenizers.Whitespace()
texts = [" ".join(f"w{token}" for token in torch.randint(32, (8 + number % 9,)).tolist()) + " " for number in range(200)]
sizes = {"vocab_size": 64, "hidden_size": 32, "intermediate_size": 64, "num_hidden_layers": 2, "num_attention_heads": 2}
trainer = SFTTrainer(
    LlamaForCausalLM(LlamaConfig(**sizes)).eval(),
    SFTConfig(
        "out",
        max_steps=24,
        per_device_train_batch_size=4,
        gradient_accumulation_steps=2,
        learning_rate=1e-2,
        logging_steps=4,
        eval_strategy="steps",
        eval_steps=8,
        save_steps=8,
        use_cpu=not torch.cuda.is_available(),
        report_to="none",
        disable_tqdm=True,
    ),
    train_dataset=Dataset.from_dict({"text": texts[30:]}),
    eval_dataset=Dataset.from_dict({"text": texts[:30]}),
    processing_class=PreTrainedTokenizerFast(tokenizer_object=words, eos_token="w63", pad_token="w62"),
    peft_config=LoraConfig(r=4, lora_dropout=0.1, task_type="CAUSAL_LM"),
    callbacks=[Probe()],
)
trainer.train()
history = [{key: value for key, value in line.items() if "second" not in key and "time" not in key} for line in trainer.state.log_history]
probe.done(trainer.model, history)
