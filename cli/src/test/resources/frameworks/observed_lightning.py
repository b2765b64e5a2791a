"""Lightning with a sanity check, and a validation after every fourth step."""

import lightning
import observed
import torch

# isort: split
import probe  # last: what is imported after it is not preloaded


class Module(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.model = observed.model()

    def training_step(self, batch):
        probe.mark(f"begin={self.global_step + 1}")
        return (self.model(batch) - batch).square().mean()

    def on_train_batch_end(self, *_):
        probe.step(self.global_step)

    def validation_step(self, batch):
        self.model(batch)

    def configure_optimizers(self):
        return torch.optim.AdamW(self.parameters())


module = Module()
options = {"logger": False, "enable_progress_bar": False, "enable_checkpointing": False}
trainer = lightning.Trainer(max_epochs=3, accelerator="cpu", devices=2, strategy="ddp", **options)
trainer.fit(module, observed.loader(32), observed.loader(16))
probe.done(module)
