"""Resumes from `last`. Trains three times: through a hang after last.ckpt was cut short, undisturbed, and until it is stopped."""

import os
import time

import faults
import lightning
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from lightning.pytorch.plugins.io import TorchCheckpointIO


class Net(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layers = torch.nn.Sequential(torch.nn.Linear(8, 16), torch.nn.Dropout(0.2), torch.nn.Linear(16, 1))

    def training_step(self, batch, index):
        time.sleep(1000 if (faults.ATTEMPT, faults.RANK, self.global_step) == (0, 1, 17) else 0.02)
        return torch.nn.functional.mse_loss(self.layers(batch[0]), batch[1])

    def configure_optimizers(self):
        return torch.optim.AdamW(self.parameters())


class CutsShort(TorchCheckpointIO):
    """Lightning writes to a temporary folder, from which it has to copy if that is on another file system."""

    def save_checkpoint(self, checkpoint, path, storage_options=None):
        super().save_checkpoint(checkpoint, path)
        if (faults.ATTEMPT, checkpoint["global_step"], os.path.basename(path)) == (0, 14, "last.ckpt"):
            os.truncate(path, 1000)


def train(folder, epochs, every):
    lightning.seed_everything(1)
    x = torch.randn(80, 8)
    data = torch.utils.data.TensorDataset(x, x.sum(1, True))
    loader = torch.utils.data.DataLoader(data, 4, shuffle=True, num_workers=int(folder == "killed"))
    saver = ModelCheckpoint(folder, save_last=True, every_n_train_steps=every)
    quiet = {"logger": False, "enable_progress_bar": False, "enable_model_summary": False}
    trainer = lightning.Trainer(accelerator="cpu", devices=2, strategy="ddp", max_epochs=epochs, callbacks=saver, plugins=CutsShort(), **quiet)
    model = Net()
    trainer.fit(model, loader, ckpt_path="last")
    return faults.digest(model)


if __name__ == "__main__":  # from Python 3.14 on, a loader's worker imports the script
    print("same parameters:", train("killed", 3, 7) == train("calm", 3, 7))
    try:
        train("stopped", 10_000, 100_000)
    finally:
        print("exported")
