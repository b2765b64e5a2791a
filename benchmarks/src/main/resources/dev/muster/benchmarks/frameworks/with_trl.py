"""TRL's SFTTrainer with LoRA, which resumes from its last checkpoint."""

import hugging_face
import task
from datasets import Dataset
from peft import LoraConfig
from trl import SFTConfig, SFTTrainer

training, held_out = (
    Dataset.from_dict({"text": [" ".join(f"w{token}" for token in row.tolist()) + " " for row in task.rows(count, count)]})
    for count in (752, 32)
)
trainer = SFTTrainer(
    hugging_face.llama(),
    SFTConfig(**hugging_face.ARGUMENTS, bf16=False, gradient_checkpointing=False),
    train_dataset=training,
    eval_dataset=held_out,
    processing_class=hugging_face.tokenizer(),
    peft_config=LoraConfig(r=8, lora_dropout=0.1, task_type="CAUSAL_LM"),
)
hugging_face.train(trainer)
