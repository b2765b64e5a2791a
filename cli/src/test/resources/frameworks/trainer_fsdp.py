"""Trainer with FSDP2, which Accelerate applies only on GPUs."""

import torch
from transformers import LlamaConfig, LlamaForCausalLM, Trainer, TrainerCallback, TrainingArguments, set_seed

# isort: split
import probe  # last: what is imported after it is not preloaded


class Probe(TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        probe.step(state.global_step)

    def on_substep_end(self, args, state, control, **_):
        probe.mark(f"computing-{state.global_step + 1}")


set_seed(1)
data = [{"input_ids": row, "labels": row} for row in torch.randint(32, (64, 8))]
sizes = {"vocab_size": 32, "hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2}
model = LlamaForCausalLM(LlamaConfig(attn_implementation="eager", **sizes))
# Large enough for ranks to write their snapshots directly, and to free the initial weights.
model.table = torch.nn.Parameter(torch.rand(17, 1 << 20), requires_grad=False)
args = TrainingArguments(
    "out",
    max_steps=10,
    per_device_train_batch_size=4,
    gradient_accumulation_steps=2,
    learning_rate=1e-2,
    optim="adamw_torch",
    logging_steps=3,
    save_strategy="no",
    fsdp=True,
    fsdp_config={"version": 2},
    report_to="none",
    disable_tqdm=True,
)
trainer = Trainer(model, args, train_dataset=data, callbacks=[Probe()])
trainer.train()
assert all(hasattr(parameter, "full_tensor") for parameter in trainer.model.parameters()), "the model is not sharded"
history = [{key: value for key, value in line.items() if "second" not in key and "time" not in key} for line in trainer.state.log_history]
probe.done(trainer.model, history)
