package dev.muster.benchmarks.gpukills;

import java.util.Locale;

/** What the emulated NCCL does when a peer has died. */
public enum PeerLoss {
  SILENT("hang"),
  REPORTED("error");

  private final String setting;

  PeerLoss(String setting) {
    this.setting = setting;
  }

  /** The value of {@code GPU_EMULATOR_PEER_LOSS}. */
  String setting() {
    return setting;
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
