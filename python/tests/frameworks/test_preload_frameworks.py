"""With the real frameworks, everything is preloaded, and a forked rank has the state of a started one."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parents[1]))
from test_preload import Agent

SCRIPT = """
import json, logging, os, sys, warnings
preloaded = list(sys.modules)
os.environ["HF_HOME"] = os.path.join(os.path.dirname(os.path.abspath(__file__)), "hub")
os.environ["TQDM_MININTERVAL"] = "7"
os.environ["FSSPEC_FILE_AUTO_MKDIR"] = "yes"
os.environ["UNRELATED"] = os.environ["RANK"]
warnings.filterwarnings("ignore")
logging.basicConfig(level=logging.WARNING)
print("starting", file=sys.stderr)

import functools, torch
torch.load = functools.partial(torch.load, weights_only=False)
torch.save = functools.partial(torch.save)

import accelerate, datasets, fsspec, huggingface_hub, lightning, multiprocess, pandas, peft, pyarrow, torchmetrics, tqdm
import transformers
from trl import SFTTrainer

transformers.set_seed(1)
config = transformers.AutoConfig.for_model("llama", vocab_size=16, hidden_size=8, intermediate_size=8, num_hidden_layers=1, num_attention_heads=1)
model = peft.get_peft_model(transformers.AutoModelForCausalLM.from_config(config), peft.LoraConfig(r=2, target_modules=["q_proj"]))
data = datasets.Dataset.from_pandas(pandas.DataFrame({"input_ids": [[1, 2, 3], [4, 5, 6]], "labels": [[1, 2, 3], [4, 5, 6]]}))
variables = {name: value for name, value in os.environ.items() if name not in ("MUSTER_LAUNCH", "PYTHONPATH")}
ranks = lightning.pytorch.utilities.rank_zero_only.rank, torchmetrics.utilities.prints.rank_zero_only.rank

del os.environ["RANK"], os.environ["LOCAL_RANK"]  # it trains alone
arguments = transformers.TrainingArguments(
    os.path.join(os.path.dirname(__file__), "out"), max_steps=2, use_cpu=True, report_to="tensorboard", disable_tqdm=True, save_strategy="no"
)
loss = transformers.Trainer(model=model, args=arguments, train_dataset=data.shuffle(seed=1)).train().training_loss

logger = logging.getLogger("lightning.pytorch")
same = {
    "variables": variables, "ranks": ranks, "loss": loss, "random": torch.rand(1).item(), "hub": huggingface_hub.constants.HF_HOME,
    "tqdm": tqdm.tqdm(file=open(os.devnull, "w")).mininterval, "fsspec": fsspec.config.conf, "urandom": repr(os.urandom),
    "type": repr(type(torch).__mro__),
    "handlers": [str(logging.root.handlers), str(logger.handlers), logger.propagate],
}
own = [transformers.utils.hub.SESSION_ID, datasets.fingerprint.fingerprint_rng.random(), multiprocess.current_process().authkey.hex()]
print(json.dumps({"same": same, "own": own, "preloaded": preloaded}))
"""

LIBRARIES = (
    "torch._dynamo transformers.trainer transformers.models.llama.modeling_llama accelerate datasets pandas pyarrow peft "
    "trl.trainer.sft_trainer lightning.pytorch torchmetrics tensorboard torch.utils.tensorboard"
)


def printed(errors: str) -> tuple[str, int]:
    """Without Triton, PyTorch warns as it is imported, with time and process. A forked rank prints that before the script's lines."""
    return re.subn(r"(?m)^W\d{4} .* triton not found; .*\n", "", errors)


def test_given_the_frameworks_when_a_rank_is_forked_then_all_are_preloaded_and_it_equals_a_started_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in {"OMP_NUM_THREADS": "1", "HF_HUB_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}.items():
        monkeypatch.setenv(name, value)
    script, notes = tmp_path / "train.py", tmp_path / "notes"
    script.write_text(SCRIPT)
    notes.touch()
    command = [sys.executable, "-u", str(script)]
    agent = Agent(tmp_path, tmp_path)
    environment = agent.environment(f"learn:{notes}", RANK="3", LOCAL_RANK="1")
    first = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert first.returncode == 0, first.stderr
    lines = notes.read_text().splitlines()
    agent.changes = [line for line in lines if line.startswith(("variable ", "path ", "nested "))]
    try:
        assert agent.parent(command, " ".join(line.split()[1] for line in lines if line.startswith("import "))) == ["ready"]
        ends = [agent.rank(RANK="3", LOCAL_RANK="1"), agent.rank(RANK="0", LOCAL_RANK="0")]
    finally:
        agent.end()
        agent.socket.close()

    assert [(status, printed(err)) for status, _, err in ends] == [(0, printed(first.stderr))] * 2
    started, forked, zero = (json.loads(out.splitlines()[-1]) for out in (first.stdout, ends[0][1], ends[1][1]))
    assert set(LIBRARIES.split()) - set(forked["preloaded"]) == set()
    assert forked["same"] == started["same"]
    assert (forked["same"]["ranks"], zero["same"]["ranks"]) == ([3, 1], [0, 0])
    assert (forked["same"]["hub"], forked["same"]["tqdm"]) == (str(tmp_path / "hub"), 7)
    assert all(one != other for one, other in zip(forked["own"], zero["own"]))
