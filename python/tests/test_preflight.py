"""What `muster check` predicts from a script's source and line."""

import pytest
from muster._launch import usage
from muster._preflight import recovery

TRAINER = "from transformers import Trainer, TrainingArguments\nTrainer(model, TrainingArguments('out', %s)).train()"
LIGHTNING = "import lightning as L, transformers\nL.Trainer(%s).fit(model)"
ACCELERATE = "import transformers\nfrom accelerate import Accelerator\nclass Trainer: pass\nTrainer(Accelerator())"


def predicted(source, arguments=(), environment=None, obstacle=None, is_elastic=True):
    used = usage.read([source.encode(), b"print 'Python 2'"], arguments, environment or {})
    finding = recovery.predict(used.framework, used.feature, obstacle, is_elastic)
    return f"{finding.verdict} {finding.detail}"


@pytest.mark.parametrize("source", [TRAINER % "", TRAINER % "deepspeed=None, torch_compile=False", LIGHTNING % "strategy='ddp'", ACCELERATE])
def test_a_framework_recovers_in_place_only_under_elastic(source):
    assert predicted(source, ["--torch_compile", "False"], {"ACCELERATE_USE_DEEPSPEED": "false"}).startswith("OK in place")
    assert predicted(source, is_elastic=False).endswith("add --elastic to recover in place")


@pytest.mark.parametrize(
    ("source", "arguments", "environment", "feature"),
    [
        (TRAINER % "deepspeed='ds.json'", [], {}, "DeepSpeed"),
        (TRAINER % "", ["--deepspeed", "ds.json"], {}, "DeepSpeed"),
        (TRAINER % "", ["--torch-compile"], {}, "torch_compile"),
        (TRAINER % "", [], {"ACCELERATE_USE_FSDP": "true", "FSDP_VERSION": "1"}, "FSDP1"),
        (LIGHTNING % "strategy='deepspeed_stage_2'", [], {}, "DeepSpeed"),
        (LIGHTNING % "", ["--trainer.strategy=fsdp"], {}, "FSDP1"),
        ("from trl import GRPOTrainer as T\nT().train()", [], {}, "GRPOTrainer"),
    ],
)
def test_some_features_resume_from_memory(source, arguments, environment, feature):
    assert predicted(source, arguments, environment).startswith(f"OK {recovery.FROM_MEMORY}, because the script uses {feature}")


@pytest.mark.parametrize(
    ("source", "environment"),
    [
        ("import transformers\nfrom mine import Trainer\nTrainer().train()", {}),
        ("import deepspeed\ndeepspeed.initialize()", {}),
        (ACCELERATE, {"ACCELERATE_USE_DEEPSPEED": "true"}),
    ],
)
def test_other_scripts_need_their_own_checkpoint(source, environment):
    assert predicted(source, environment=environment).startswith(f"WARN {recovery.FROM_CHECKPOINT}")


@pytest.mark.parametrize(
    "source",
    [
        "from torchtitan.trainer import Trainer\nTrainer(config).train()",
        "from megatron.training import pretrain\npretrain(config)",
        "from muster import resumable\nfor step in resumable(range(9)): pass",
    ],
)
def test_the_large_trainers_resume_from_memory_without_elastic(source):
    assert predicted(source, is_elastic=False).startswith(f"OK {recovery.FROM_MEMORY}")


@pytest.mark.parametrize(
    ("source", "framework"),
    [
        ("from megatron.bridge.training.pretrain import pretrain\npretrain(config, step)", usage.MEGATRON_BRIDGE),
        ("from megatron.bridge.training.finetune import finetune as run\nrun(config, step)", usage.MEGATRON_BRIDGE),
        ("from megatron import bridge\nbridge.training.pretrain.pretrain(config, step)", usage.MEGATRON_BRIDGE),
        ("import megatron.training.config, megatron.bridge.training.pretrain as loop\nloop.pretrain(config, step)", usage.MEGATRON_BRIDGE),
        ("from megatron.bridge import AutoBridge\nfrom megatron.training import pretrain\npretrain(config)", usage.MEGATRON),
        ("from megatron.training import pretrain\npretrain(config)", usage.MEGATRON),
        ("from megatron.bridge import AutoBridge\nAutoBridge.import_ckpt(source, target)", None),
    ],
)
def test_megatron_bridge_is_told_from_megatron_lm(source, framework):
    assert usage.read([source.encode()], [], {}).framework == framework
    assert ("Megatron Bridge" in predicted(source)) == (framework == usage.MEGATRON_BRIDGE)


def test_a_missing_private_name_is_said():
    assert predicted(TRAINER % "", obstacle="transformers 9 has no _x").startswith("WARN all ranks restart, because transformers 9 has no _x")
