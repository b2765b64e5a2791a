"""Counts the model of a config.json with transformers, on PyTorch's meta device, where weights take no memory.

`python meta_device.py RESULT` reads the config from standard input. No code that the config names is run, and nothing is
downloaded. This file imports nothing of Muster, so that an interpreter without transformers answers at once.
"""

from __future__ import annotations

import collections
import gc
import importlib
import importlib.util
import json
import os
import re
import sys
from typing import Any

# For a config that names no class: the tasks of pretraining, and last the model without a head.
TASKS = ("SEQ_TO_SEQ_CAUSAL_LM", "MASKED_LM", "IMAGE_TEXT_TO_TEXT", "SPEECH_SEQ_2_SEQ", "CAUSAL_LM")
RECURRENT = re.compile("linear|mamba|recurrent|conv")  # kinds of layers without attention scores


def model_class(config: Any) -> Any:
    """Returns the class that the config names, or else the class in which its family is pretrained."""
    transformers = importlib.import_module("transformers")
    auto = importlib.import_module("transformers.models.auto.modeling_auto")
    names = list(config.architectures or [])
    for task in TASKS if hasattr(config, "text_config") else (*TASKS, "IMAGE_CLASSIFICATION"):
        names.append(getattr(auto, f"MODEL_FOR_{task}_MAPPING_NAMES", {}).get(config.model_type))
    names.append(auto.MODEL_MAPPING_NAMES.get(config.model_type))
    for name in names:
        found = getattr(transformers, str(name[0] if isinstance(name, tuple) else name), None)
        if isinstance(found, type) and issubclass(found, transformers.PreTrainedModel):
            return found
    raise ValueError(f"it has no model for {config.model_type}")


def build(given: dict[str, Any]) -> Any:
    """Returns the model on the meta device, with the parameters that it has before any quantization."""
    torch = importlib.import_module("torch")
    transformers = importlib.import_module("transformers")
    if given["model_type"] not in transformers.CONFIG_MAPPING:
        raise ValueError("it does not know this family, and Muster runs no remote code")
    config = transformers.CONFIG_MAPPING[given["model_type"]].from_dict(without_loading(given))
    with torch.device("meta"):
        model = model_class(config)(config)
    model.tie_weights()
    return model


def without_loading(given: Any) -> Any:
    """Drops the keys that choose code and kernels, which may be remote or not installed."""
    if not isinstance(given, dict):
        return given
    dropped = re.compile("auto_map|quantization_config|.*_implementation.*")
    return {key: without_loading(value) for key, value in given.items() if not dropped.fullmatch(key)}


def matrices(model: Any) -> list[dict[str, Any]]:
    """Returns the matrices of the repeated layers by name and shape; stacked experts count one by one."""
    torch = importlib.import_module("torch")
    found: collections.Counter[tuple[str, int, int]] = collections.Counter()
    for path, module in model.named_modules():
        tower = re.search("vision|visual|audio|projector", path)
        if tower or not re.search(r"\.\d+(\.|$)", path) or isinstance(module, torch.nn.Embedding):
            continue
        for name, weight in module.named_parameters(recurse=False):
            if "bias" not in name and (weight.dim() == 2 or (weight.dim() == 3 and "expert" in path)):
                short = re.sub(r"\.\d+|\.weight$", "", re.split(r"\.\d+", f"{path}.{name}", maxsplit=1)[1])
                found[short, weight.shape[-1], weight.shape[-2]] += weight.shape[0] if weight.dim() == 3 else 1
    return [{"name": name, "in": wide, "out": high, "count": n} for (name, wide, high), n in found.items() if wide * high]


def describe(model: Any) -> dict[str, Any]:
    """Returns the count, and the sizes under transformers' common names with the family's defaults filled in."""
    text = model.config.get_text_config()
    sizes = {key: value for key, value in text.to_dict().items() if isinstance(value, int)}
    for key in ("hidden_size", "num_hidden_layers", "num_attention_heads", "vocab_size", *text.attribute_map):
        if isinstance(getattr(text, key, None), int):
            sizes[key] = getattr(text, key)
    kinds = getattr(text, "layer_types", None) or getattr(text, "layers_block_type", None) or ()
    try:
        embedding, output = model.get_input_embeddings().weight, model.get_output_embeddings()
        tied = output is None or output.weight is embedding
    except (AttributeError, NotImplementedError):
        embedding, tied = None, True
    return {
        "class": type(model).__name__,
        "family": text.model_type,
        "parameters": sum(weight.numel() for weight in model.parameters()),
        "embedding": 0 if embedding is None else embedding.numel(),
        "tied": tied,
        "sizes": sizes,
        "matrices": matrices(model),
        "recurrentLayers": sum(bool(RECURRENT.search(str(kind))) for kind in kinds),
    }


def main() -> None:
    """Writes the answer, which is empty without transformers and has `error` if transformers cannot build the model."""
    answer: dict[str, Any] = {}
    if importlib.util.find_spec("transformers") and importlib.util.find_spec("torch"):
        os.environ.update(HF_HUB_OFFLINE="1", TRANSFORMERS_OFFLINE="1", HF_HUB_DISABLE_TELEMETRY="1")
        try:
            answer["version"] = importlib.import_module("transformers").__version__
            answer.update(describe(build(json.load(sys.stdin.buffer))))
        except Exception as error:  # noqa: BLE001 - A family's constructor can raise anything; the user sees the cause.
            answer["error"] = " ".join(str(error).split())[:300] or type(error).__name__
    with open(sys.argv[1], "w", encoding="utf-8") as file:
        json.dump(answer, file)


if __name__ == "__main__":
    # Collecting the objects of PyTorch's imports, and freeing them at the end, would only delay the answer.
    gc.disable()
    main()
    os._exit(0)
