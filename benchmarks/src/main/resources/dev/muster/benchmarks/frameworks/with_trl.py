"""TRL's SFTTrainer with LoRA, which resumes from its last checkpoint."""

import hugging_face
import task
from datasets import Dataset
from peft import LoraConfig
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import PreTrainedTokenizerFast
from trl import SFTConfig, SFTTrainer

words = Tokenizer(models.WordLevel({f"w{number}": number for number in range(task.VOCABULARY)}, unk_token="w0"))
words.pre_tokenizer = pre_tokenizers.Whitespace()
training, held_out = (
    Dataset.from_dict({"text": [" ".join(f"w{token}" for token in row.tolist()) + " " for row in task.rows(count, count)]})
    for count in (752, 32)
)
trainer = SFTTrainer(
    hugging_face.llama(),
    SFTConfig(**hugging_face.ARGUMENTS, bf16=False, gradient_checkpointing=False),
    train_dataset=training,
    eval_dataset=held_out,
    processing_class=PreTrainedTokenizerFast(tokenizer_object=words, eos_token="w255", pad_token="w254"),
    peft_config=LoraConfig(r=8, lora_dropout=0.1, task_type="CAUSAL_LM"),
)
hugging_face.train(trainer)
