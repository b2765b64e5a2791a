package dev.muster.master.console;

import dev.muster.master.page.Html;

/** What a lost worker had printed, on a page: at a click, or in it. */
interface LostWorkerOutput {
  /** The page can ask for it. */
  LostWorkerOutput ASKED_FOR =
      (worker, page) ->
          page.add(
              " <button data-act=\"output\" data-target=\"{}\" data-title=\"Last output of worker"
                  + " {}\">Last output</button>",
              worker,
              worker);

  /**
   * Adds a worker's last output to the page.
   *
   * @param worker {@code node/number}; empty or null if the lost worker is unknown
   */
  void add(String worker, Html page);

  /** Likewise, for any worker. */
  default void of(String worker, Html page) {
    if (worker != null && !worker.isEmpty()) {
      add(worker, page);
    }
  }

  /** The page holds them, as far as they are on this host. */
  static LostWorkerOutput written(OutputTail outputs) {
    return (worker, page) -> {
      var text = outputs.lastOf(worker);
      if (!text.isEmpty()) {
        page.add(
            "<details><summary>Last output of worker {}</summary><pre>{}</pre></details>",
            worker,
            text);
      }
    };
  }
}
