"""The private names of the libraries that load data, by the module whose import has them probed. Without one, the position in a
stream could be restored wrongly, so a script that has an adapter is restarted as a whole."""

NAMES = {
    "datasets.iterable_dataset": ("IterableDataset._ex_iterable", "IterableDataset._distributed"),
    "torchdata.stateful_dataloader.stateful_dataloader": ("StatefulDataLoader._initial_iter_for_state_dict", "StatefulDataLoader._iterator"),
}
