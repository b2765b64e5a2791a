package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The user edits a module while the run trains, and then a new host joins. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class EditedSourcesTest {
  private static final String SCRIPT =
      """
      import os
      import sqlite3

      import torch
      from lightning.pytorch import LightningModule, Trainer

      import penalty


      class Model(LightningModule):
          def __init__(self):
              super().__init__()
              self.layer = torch.nn.Linear(2, 1)

          def training_step(self, batch):
              if self.trainer.world_size == 2:
                  with open(f"penalty.{self.global_rank}", "w") as file:
                      file.write(penalty.NAME)
                  self.trainer.should_stop = True
              return self.layer(batch).square().mean()

          def configure_optimizers(self):
              return torch.optim.SGD(self.parameters(), lr=0.01)


      # This write rules out spares, which would bring the sources to the new host.
      database = sqlite3.connect(f"starts.{os.environ['RANK']}.db")
      database.executescript("create table if not exists starts (n); insert into starts values (1)")
      database.close()
      torch.manual_seed(0)
      nodes = int(os.environ["WORLD_SIZE"])
      quiet = dict(logger=False, enable_checkpointing=False, enable_progress_bar=False)
      trainer = Trainer(strategy="ddp", devices=1, num_nodes=nodes, max_epochs=10**6, **quiet)
      trainer.fit(Model(), torch.utils.data.DataLoader(torch.ones(64, 2), batch_size=2 // nodes))
      """;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenAnEdit_whenAllRanksRerunTheScriptWithANewHost_thenAllRunTheFormerCode()
      throws IOException {
    var here = muster.directory();
    Files.writeString(here.resolve("train.py"), SCRIPT);
    Files.writeString(here.resolve("penalty.py"), "NAME = 'first'");
    var folder = new RunFolder(here.resolve(ProcessTable.unique("edited")));
    var line =
        "master --run-dir %s --workers 2 --min-workers 1 --no-node-trials --elastic --spares 0"
            + " --checkpoints saved -Dmuster.job.last-call=1s %s train.py";
    var master =
        muster.command(folder, line.formatted(folder.root(), Libraries.frameworks()).split(" "));
    join(master, "a");
    master.awaitStep(10);

    Files.writeString(here.resolve("penalty.py"), "NAME = 'edited'");
    join(master, "b");

    assertThat(master.awaitExit()).as(master.output()).isZero();
    assertThat(master.output()).contains("spares cannot load ahead", "ranks run the script again");
    assertThat(here.resolve("penalty.0")).as(master.output()).hasContent("first");
    assertThat(here.resolve("penalty.1")).as(master.output()).hasContent("first");
  }

  private void join(MusterProcess master, String node) {
    var run = master.folder();
    var file = master.await("its port", () -> RunFiles.read(run.master(), MasterFile.class));
    var folder = new RunFolder(muster.directory().resolve(node).resolve(run.run().name()));
    var line = "agent --join 127.0.0.1:%d --secret %s --run-dir %s --slots 1 --node %s --host %4$s";
    muster.command(
        folder, line.formatted(file.port(), run.secret(), folder.root(), node).split(" "));
  }
}
