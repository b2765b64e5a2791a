package dev.muster.worker.link;

import dev.muster.protocol.RunId;
import dev.muster.protocol.wire.HandshakeException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateException;
import java.util.Optional;

/** Explains failures of a link between two masters that no retry can fix. */
final class LinkMismatch {
  private static final String OTHER_TOKEN =
      "it was started with another token, or without --masters; start all masters with the same"
          + " MUSTER_TOKEN, in a new run folder where the token changes";

  private LinkMismatch() {}

  /**
   * Returns the difference and its remedy; empty if the failure may pass.
   *
   * @param failure why the connection or its handshake failed; null for none
   * @param otherRun the name that a master of another run gave when it connected to this one
   */
  static Optional<String> of(Throwable failure, RunId run, Optional<RunId> otherRun) {
    if (failure instanceof HandshakeException refusal) {
      return switch (refusal.mismatch()) {
        case RUN ->
            Optional.of(
                "the run folders have different names: here="
                    + run
                    + otherRun.map(other -> " there=" + other).orElse("")
                    + "; the last part of --run-dir names the run and must be the same on all"
                    + " masters");
        case VERSION -> Optional.of(refusal.getMessage().replace("refused by the master: ", ""));
        case SECRET -> Optional.of(OTHER_TOKEN);
        case NONE -> Optional.empty();
      };
    }
    boolean untrusted = false;
    for (var cause = failure; cause != null; cause = cause.getCause()) {
      untrusted |= cause instanceof CertificateException;
      if (cause instanceof CertPathValidatorException invalid && isAboutTime(invalid)) {
        return Optional.of("its certificate is not valid now; set the clocks of both hosts");
      }
    }
    return untrusted ? Optional.of(OTHER_TOKEN) : Optional.empty();
  }

  private static boolean isAboutTime(CertPathValidatorException invalid) {
    return invalid.getReason() == CertPathValidatorException.BasicReason.EXPIRED
        || invalid.getReason() == CertPathValidatorException.BasicReason.NOT_YET_VALID;
  }
}
