package dev.muster.protocol.tls;

import java.security.KeyPair;

/** An applicant for a certificate: makes a key pair whose private key stays in this process. */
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
