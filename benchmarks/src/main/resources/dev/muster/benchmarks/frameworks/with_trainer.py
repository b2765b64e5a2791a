"""Hugging Face Trainer, which resumes from its last checkpoint."""

import hugging_face
import task
from transformers import Trainer, TrainingArguments

training, held_out = ([{"input_ids": row, "labels": row} for row in task.rows(count, count)] for count in (752, 32))
model = hugging_face.llama()
hugging_face.train(Trainer(model, TrainingArguments(**hugging_face.ARGUMENTS), train_dataset=training, eval_dataset=held_out))
