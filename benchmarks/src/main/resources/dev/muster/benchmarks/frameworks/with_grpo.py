"""TRL's GRPOTrainer, which resumes from its last checkpoint. Its samples last for three steps, so most saves fall among them."""

from __future__ import annotations

from typing import Any

import hugging_face
import setups
from datasets import Dataset
from trl import GRPOConfig, GRPOTrainer


def reward(completion_ids: list[list[int]], **_: Any) -> list[float]:
    return [sum(tokens) / 100 for tokens in completion_ids]


sampling = {"num_generations": 4, "max_completion_length": 4, "steps_per_generation": 6}
trainer = GRPOTrainer(
    hugging_face.llama(**setups.SMALL),
    reward_funcs=reward,
    args=GRPOConfig(**setups.COMMON, **sampling, bf16=False, gradient_checkpointing=False),
    train_dataset=Dataset.from_dict({"prompt": [f"w{number} w{number + 1}" for number in range(60)]}),
    processing_class=hugging_face.tokenizer(),
)
hugging_face.train(trainer)
