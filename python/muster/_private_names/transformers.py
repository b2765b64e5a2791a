"""What Trainer's adapter relies on in transformers, beyond the documented arguments and callbacks."""

TRAINER = "transformers.trainer:Trainer"

NAMES = (
    # Documented methods that the adapter wraps.
    f"{TRAINER}.train(resume_from_checkpoint, trial)",
    f"{TRAINER}.get_train_dataloader",
    f"{TRAINER}.get_batch_samples(epoch_iterator, num_batches, device)",
    f"{TRAINER}.set_initial_training_values(args, dataloader)",
    f"{TRAINER}.training_step(model, inputs)",
    f"{TRAINER}.floating_point_ops(inputs)",
    # The loop, and what follows a step in it.
    f"{TRAINER}._inner_training_loop(trial, ignore_keys_for_eval)",
    f"{TRAINER}._maybe_log_save_evaluate(tr_loss, grad_norm, model, trial, epoch, ignore_keys_for_eval, start_time, learning_rate)",
    f"{TRAINER}._evaluate",
    f"{TRAINER}._save_checkpoint",
    f"{TRAINER}._rotate_checkpoints(use_mtime, output_dir) | transformers.trainer_utils:rotate_checkpoints(use_mtime)",
    f"{TRAINER}._total_loss_scalar",
    f"{TRAINER}._globalstep_last_logged",
    f"{TRAINER}.current_flos",
    "transformers.trainer:speed_metrics(split, start_time)",
    "transformers.trainer_callback:CallbackHandler.call_event(event)",
    # Resuming. The first alternative marks the loop that has prepared the model by the time it reads the state.
    f"{TRAINER}.compare_trainer_and_checkpoint_args | {TRAINER}._prepare_for_training(max_steps, train_dataloader, resume_from_checkpoint)",
    f"{TRAINER}._load_from_checkpoint",
    f"{TRAINER}._load_optimizer_and_scheduler",
    f"{TRAINER}._load_scaler",
    f"{TRAINER}._load_rng_state",
    f"{TRAINER}._created_lr_scheduler",
    "transformers.trainer:skip_first_batches",
    "transformers.trainer:TrainerState.load_from_json",
    "transformers.trainer:TrainerState.compute_steps(args, max_steps)",
    "transformers.trainer:TrainerState.init_training_references(trainer, max_steps, num_train_epochs, trial)",
    # Another rank or world size.
    f"{TRAINER}._get_train_sampler",
    f"{TRAINER}._train_batch_size",
    f"{TRAINER}._eval_dataloaders",
    "transformers.training_args:TrainingArguments._setup_devices",
)

# Methods that the adapter itself calls with all their parameters, in this order.
CALLED = {
    "_maybe_log_save_evaluate": ("tr_loss", "grad_norm", "model", "trial", "epoch", "ignore_keys_for_eval", "start_time", "learning_rate"),
    "_prepare_for_training": ("max_steps", "train_dataloader", "resume_from_checkpoint"),
}

# Used by the hooks that show the progress of a script that is restarted as a whole, and stop it at a checkpoint.
RESTARTS = (f"{TRAINER}._save_checkpoint", f"{TRAINER}._get_output_dir(trial)")

# To resume such a script from memory.
SNAPSHOTS = tuple(f"{TRAINER}.{name}" for name in ("_save_optimizer_and_scheduler", "_save_scaler", "_save_rng_state"))

# Not probed: the adapter only recognizes them, and some releases lack them.
IF_PRESENT = (
    *(f"{TRAINER}.{name}" for name in ("_init_training_state", "_run_epoch", "_mixed_mesh_grads", "_signature_columns", "_tr_loss")),
    "transformers:PreTrainedModel._device_mesh",
    "trl:GRPOTrainer._last_loaded_step",
    "trl.trainer.base_trainer:_BaseTrainer",
)
