package dev.muster.master.console;

import dev.muster.master.page.Html;

/** Shows a lost worker's last output on a page, either on a click or embedded. */
interface LostWorkerOutput {
  /** Adds a button that fetches the output from the master. */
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
   * @param worker {@code node/number}
   */
  void add(String worker, Html page);

  /** Calls {@link #add}, unless the lost worker is unknown: empty or null. */
  default void of(String worker, Html page) {
    if (worker != null && !worker.isEmpty()) {
      add(worker, page);
    }
  }

  /** Embeds the output in the page, if the worker's logs are on this host. */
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
