"""The adapter of `toy`, found by its entry point."""

from muster import adapters


class ToyAdapter(adapters.Adapter):
    def check(self):
        return None if self.module.VERSION == 1 else f"the adapter does not know toy {self.module.VERSION}"

    def rank_attributes(self):
        return {self.module.Trainer: ["rank"]}

    def install(self):
        plain = self.module.Trainer.fit

        def fit(trainer, steps):
            def train(run):
                trainer.rank, trainer.world_size, trainer.device = run.rank, run.world_size, run.device
                run.say(f"the first world size was {adapters.first_world_size()}")
                run.restore(model=trainer.model, optimizer=trainer.optimizer)
                trainer.loop(run.steps(steps))

            adapters.train(train, lambda: plain(trainer, steps), inputs={"the training data": trainer.data})

        self.module.Trainer.fit = fit
