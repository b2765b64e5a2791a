"""The private names of TorchMetrics that Muster relies on. `Metric.state_dict` omits what an epoch has accumulated."""

METRIC = tuple(
    f"torchmetrics:Metric.{name}"
    for name in (
        *("_cache", "_computed", "_defaults", "_forward_cache", "_is_synced"),
        *("_reductions", "_should_unsync", "_to_sync", "_update_count"),
    )
)
