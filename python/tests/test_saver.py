"""A state that cannot be handed over."""
import os
import tempfile
import types
import unittest
from unittest import mock

import torch

from muster._tensors import tensors
from muster._snapshots.saver import Saver
from muster._state.state import State
from state_files import read, write


class SaverTest(unittest.TestCase):
    def test_without_room_the_agent_is_told_and_training_goes_on(self):
        told = []
        link = types.SimpleNamespace(send=lambda kind, **fields: told.append((kind, fields["step"])))
        agent = types.SimpleNamespace(
            welcome={"controlPage": "/no/such/folder/page"}, link=link, save_every=5, requests=None,
            over=lambda _: False,
        )
        run = types.SimpleNamespace(
            generation=1, step=10, sharded=False, tensors=lambda _: State({"model": torch.nn.Linear(2, 2)}).tensors(), step_ns=1,
            form={"shard": 0, "shards": 1}, rank=0, world_size=1, own=None,
        )
        saver = Saver(agent)
        saver.after(run)
        run.step = 15
        saver.after(run)
        self.assertEqual([("saveFailed", 10), ("saveFailed", 15)], told, "each is tried")

    def test_without_shared_memory_a_state_lies_on_disk(self):
        with tempfile.TemporaryDirectory() as folder:
            path, disk = folder + "/gone/page.state", folder + "/disk"
            os.mkdir(folder + "/gone")
            made = tensors._write_head

            def full(where, layout):
                if where == path:
                    raise OSError(28, "No space left on device")
                return made(where, layout)

            with mock.patch.object(tensors, "_write_head", full):
                file = tensors.TensorFile(path, disk)
                write(path, {"a": torch.arange(3.0)}, file)
                write(path, {"a": torch.arange(4.0)}, file)
            self.assertEqual([0, 1, 2, 3], read(path)["a"].tolist())
            self.assertEqual(["page.state"], os.listdir(disk))
            tensors.remove(path)
            self.assertEqual([[], []], [os.listdir(disk), os.listdir(folder + "/gone")])

    def test_a_deleted_state_file_is_created_again(self):
        with tempfile.TemporaryDirectory() as folder:
            path = folder + "/page.state"
            file = tensors.TensorFile(path)
            write(path, {"a": torch.zeros(3)}, file)
            os.unlink(path)
            write(path, {"a": torch.arange(3.0)}, file)
            self.assertEqual([0, 1, 2], read(path)["a"].tolist())


if __name__ == "__main__":
    unittest.main()
