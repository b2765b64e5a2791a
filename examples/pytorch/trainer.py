"""A Hugging Face Trainer script that knows nothing of Muster: a small Llama learns to count. It needs no download.

    pip install transformers accelerate
    ./muster run --elastic --nproc-per-node 2 --fail rank=1@step=200 examples/pytorch/trainer.py
"""

import torch
from transformers import LlamaConfig, LlamaForCausalLM, Trainer, TrainingArguments, set_seed

set_seed(0)
model = LlamaForCausalLM(LlamaConfig(vocab_size=100, hidden_size=64, intermediate_size=128, num_hidden_layers=2, num_attention_heads=4))
rows = (torch.randint(100, (2048, 1)) + torch.randint(1, 10, (2048, 1)) * torch.arange(32)) % 100
data = [{"input_ids": row, "labels": row} for row in rows]

args = TrainingArguments(
    output_dir="trainer-output",
    max_steps=400,
    learning_rate=3e-3,
    logging_steps=50,
    eval_strategy="steps",
    eval_steps=100,
    save_steps=200,
    disable_tqdm=True,
    use_cpu=not torch.cuda.is_available(),
)
trainer = Trainer(model=model, args=args, train_dataset=data[64:], eval_dataset=data[:64])
trainer.train()
trainer.save_model()
