package dev.muster.state.restore;

import dev.muster.state.storage.Sink;

/** A part of a saved tensor, and the sink that gets its bytes. */
public record Target(Wanted wanted, Sink sink) {
  String name() {
    return wanted.name();
  }
}
