"""A Trainer script that every supported release of transformers runs.

It waits for a stop before step $STOP_AT, until it has had one. With the argument `restarted`, the closing metrics are no part of
its result, because Trainer's own resume changes them.
"""

import os
import sys
import time
from pathlib import Path

import torch
from transformers import LlamaConfig, LlamaForCausalLM, Trainer, TrainerCallback, TrainingArguments, set_seed

# isort: split
import probe  # last: what is imported after it is not preloaded


def await_stop():
    worker = sys.modules["muster._agent.script"].session._worker
    Path("awaits-stop").touch()
    while not worker.agent.halts(worker.form["generation"]):
        time.sleep(0.01)


class Probe(TrainerCallback):
    def on_step_begin(self, args, state, control, **_):
        if os.environ.get("STOP_AT") == str(state.global_step + 1):
            await_stop()

    def on_step_end(self, args, state, control, **_):
        probe.step(state.global_step)


set_seed(1)
data = [{"input_ids": row, "labels": row} for row in torch.randint(32, (120, 8))]
sizes = {"vocab_size": 32, "hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2}
model = LlamaForCausalLM(LlamaConfig(attention_dropout=0.1, **sizes))
args = TrainingArguments(
    "out",
    num_train_epochs=4,  # of 7 steps
    per_device_train_batch_size=4,
    gradient_accumulation_steps=2,
    learning_rate=1e-2,
    warmup_steps=3,
    logging_steps=3,
    eval_strategy="epoch",
    save_steps=6,
    use_cpu=True,
    report_to="none",
    disable_tqdm=True,
)
trainer = Trainer(model, args, train_dataset=data[8:], eval_dataset=data[:8], callbacks=[Probe()])
trainer.train()
lines = trainer.state.log_history[:-1] if "restarted" in sys.argv else trainer.state.log_history
probe.done(model, [{key: value for key, value in sorted(line.items()) if "second" not in key and "time" not in key} for line in lines])
