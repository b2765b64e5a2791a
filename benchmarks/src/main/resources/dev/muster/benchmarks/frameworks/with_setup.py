"""Trainer in the set-up that the argument names. It resumes from its last checkpoint."""

import sys

import hugging_face
import setups
import task
from transformers import Trainer, TrainingArguments

model = hugging_face.llama(**setups.SMALL)
data = [{"input_ids": row, "labels": row} for row in task.rows(208, 1)]
hugging_face.train(Trainer(model, TrainingArguments(**setups.arguments(sys.argv[1])), train_dataset=data))
