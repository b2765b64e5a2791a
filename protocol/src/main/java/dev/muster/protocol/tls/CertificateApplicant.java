package dev.muster.protocol.tls;

import java.security.KeyPair;

/** Who asks for a certificate: makes a key, of which the private half never leaves this process. */
public final class CertificateApplicant {
  private final KeyPair keys = Authority.freshKeys();

  /** To be certified. */
  public byte[] publicKey() {
    return keys.getPublic().getEncoded();
  }

  /** With the certificate. */
  public Identity identity(Admission admission) {
    return new Identity(keys.getPrivate(), admission.chain());
  }
}
