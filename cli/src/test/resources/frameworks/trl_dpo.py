"""TRL's DPOTrainer with a reference model."""

import copy

import torch
from datasets import Dataset
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import LlamaConfig, LlamaForCausalLM, PreTrainedTokenizerFast, TrainerCallback, set_seed
from trl import DPOConfig, DPOTrainer

# isort: split
import probe  # last: what is imported after it is not preloaded


class Probe(TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        probe.step(state.global_step)

    def on_substep_end(self, args, state, control, **_):
        probe.mark(f"computing-{state.global_step + 1}")

    def on_prediction_step(self, args, state, control, **_):
        probe.mark(f"evaluating-{state.global_step}")


def text(lowest):
    return "".join(f"w{token} " for token in torch.randint(lowest, lowest + 16, (5,)).tolist())


set_seed(1)
words = Tokenizer(models.WordLevel({f"w{number}": number for number in range(64)}, unk_token="w0"))
words.pre_tokenizer = pre_tokenizers.Whitespace()
pairs = [{"prompt": text(1), "chosen": text(17), "rejected": text(33)} for _ in range(88)]
model = LlamaForCausalLM(LlamaConfig(vocab_size=64, hidden_size=16, intermediate_size=16, num_hidden_layers=1, num_attention_heads=2))
trainer = DPOTrainer(
    model,
    copy.deepcopy(model),
    args=DPOConfig(
        "out",
        max_steps=12,
        per_device_train_batch_size=4,
        gradient_accumulation_steps=2,
        learning_rate=1e-2,
        logging_steps=4,
        eval_strategy="steps",
        eval_steps=8,
        use_cpu=True,
        report_to="none",
        disable_tqdm=True,
    ),
    train_dataset=Dataset.from_list(pairs[8:]),
    eval_dataset=Dataset.from_list(pairs[:8]),
    processing_class=PreTrainedTokenizerFast(tokenizer_object=words, eos_token="w63", pad_token="w62"),
    callbacks=[Probe()],
)
trainer.train()
history = [{key: value for key, value in line.items() if "second" not in key and "time" not in key} for line in trainer.state.log_history]
probe.done(trainer.model, history)
