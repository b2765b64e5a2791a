"""The training of tasks.py on Accelerate, whose loop must be the only one in its main script."""

import torch
from accelerate import Accelerator
from tasks import args, compare, new_net, optimizer_of, rows_of, set_rate, stepped

accelerator, net = Accelerator(cpu=True, step_scheduler_with_optimizer=False), new_net()
model, optimizer, scheduler, loader = accelerator.prepare(net, *optimizer_of(net), torch.utils.data.DataLoader(range(96), 2))
step = 0
if args.load:
    accelerator.load_state(args.load)
    step = scheduler.scheduler.last_epoch
    set_rate(optimizer, scheduler.scheduler)
    compare(model=net)
for _ in loader:
    step += 1
    optimizer.zero_grad()
    accelerator.backward(model(rows_of(step))["loss"])
    optimizer.step()
    scheduler.step()
    stepped(step, net)
    if step == args.save_at:
        accelerator.save_state("own")
    if step == args.steps:
        break
accelerator.end_training()
