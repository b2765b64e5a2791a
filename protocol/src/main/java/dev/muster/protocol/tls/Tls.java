package dev.muster.protocol.tls;

import dev.muster.protocol.tls.Authority.Role;
import java.io.IOException;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.MessageDigest;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509TrustManager;

/**
 * TLS 1.3 of the JDK between processes of one run. Whom a certificate of the run's authority
 * belongs to is trusted; names of hosts do not count.
 */
public final class Tls {
  private static final String[] VERSIONS = {"TLSv1.3"};
  private static final String KIND = "EdDSA";

  private Tls() {}

  /**
   * Returns the TLS context of a member of the run.
   *
   * @param own asked at every handshake, for it is renewed
   */
  public static SSLContext member(Supplier<Identity> own) {
    return context(new Keys(own), trusting(own.get().authority()));
  }

  /** Returns the TLS context of a master, whose certificate is renewed before it expires. */
  public static SSLContext master(Authority authority) {
    Supplier<Identity> fresh = () -> authority.identity(Role.MASTER, Instant.now());
    var own = new AtomicReference<>(fresh.get());
    return member(() -> own.updateAndGet(i -> i.ages(Instant.now()) ? fresh.get() : i));
  }

  /** Returns the TLS context of a member that accepts only a master as its peer. */
  public static SSLContext towardsMaster(Supplier<Identity> own) {
    return context(new Keys(own), new OfMaster(trusting(own.get().authority())));
  }

  /** Returns the TLS context of a joining host, which trusts the authority hashed in the token. */
  public static SSLContext stranger(Token token) {
    return context(null, new ByHash(token.authority()));
  }

  /** Whether this certificate of a run is a master's. */
  public static boolean isMaster(Certificate own) {
    return own instanceof X509Certificate known
        && known.getSubjectX500Principal().getName().equals(OfMaster.NAME);
  }

  /** The connecting end of a connection. */
  public static SSLEngine client(SSLContext context) {
    var engine = context.createSSLEngine();
    engine.setUseClientMode(true);
    engine.setEnabledProtocols(VERSIONS);
    return engine;
  }

  /** The listening end, which lets strangers in: look at the session before you listen to them. */
  public static SSLEngine serverOfStrangers(SSLContext context) {
    var engine = context.createSSLEngine();
    engine.setUseClientMode(false);
    engine.setEnabledProtocols(VERSIONS);
    engine.setWantClientAuth(true);
    return engine;
  }

  private static SSLContext context(KeyManager keys, X509TrustManager trust) {
    try {
      var context = SSLContext.getInstance("TLSv1.3");
      context.init(
          keys == null ? new KeyManager[0] : new KeyManager[] {keys},
          new TrustManager[] {trust},
          null);
      return context;
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every JDK has TLS 1.3", e);
    }
  }

  private static X509TrustManager trusting(X509Certificate authority) {
    try {
      var store = KeyStore.getInstance("PKCS12");
      store.load(null, null);
      store.setCertificateEntry("authority", authority);
      var factory = TrustManagerFactory.getInstance("PKIX");
      factory.init(store);
      return (X509TrustManager) factory.getTrustManagers()[0];
    } catch (GeneralSecurityException | IOException e) {
      throw new IllegalStateException("cannot trust a certificate that was read", e);
    }
  }

  /** Shows one identity, the newest. */
  private static final class Keys extends X509ExtendedKeyManager {
    private final Supplier<Identity> own;

    Keys(Supplier<Identity> own) {
      this.own = own;
    }

    @Override
    public String[] getClientAliases(String kind, Principal[] issuers) {
      return new String[] {KIND};
    }

    @Override
    public String chooseClientAlias(String[] kinds, Principal[] issuers, Socket socket) {
      return KIND;
    }

    @Override
    public String chooseEngineClientAlias(String[] kinds, Principal[] issuers, SSLEngine engine) {
      return KIND;
    }

    @Override
    public String[] getServerAliases(String kind, Principal[] issuers) {
      return new String[] {KIND};
    }

    @Override
    public String chooseServerAlias(String kind, Principal[] issuers, Socket socket) {
      return kind.equals(KIND) ? KIND : null;
    }

    @Override
    public String chooseEngineServerAlias(String kind, Principal[] issuers, SSLEngine engine) {
      return kind.equals(KIND) ? KIND : null;
    }

    @Override
    public X509Certificate[] getCertificateChain(String alias) {
      return own.get().chain().toArray(X509Certificate[]::new);
    }

    @Override
    public PrivateKey getPrivateKey(String alias) {
      return own.get().key();
    }
  }

  /** An agent's certificate does not make a master. */
  private record OfMaster(X509TrustManager next) implements X509TrustManager {
    private static final String NAME = "CN=" + Role.MASTER;

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String kind)
        throws CertificateException {
      throw new CertificateException("this endpoint accepts no client connections");
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String kind)
        throws CertificateException {
      try {
        next.checkServerTrusted(chain, kind);
      } catch (CertificateException e) {
        throw dated(chain[0], e);
      }
      if (!chain[0].getSubjectX500Principal().getName().equals(NAME)) {
        throw new CertificateException(
            "not a master: expected=" + NAME + " actual=" + chain[0].getSubjectX500Principal());
      }
    }

    /** With the clocks, if it is for them. */
    private static CertificateException dated(X509Certificate own, CertificateException problem) {
      for (Throwable e = problem; e != null; e = e.getCause()) {
        if (e instanceof CertificateExpiredException
            || e instanceof CertificateNotYetValidException) {
          return new CertificateException(
              "the master's certificate is valid from "
                  + own.getNotBefore().toInstant()
                  + " to "
                  + own.getNotAfter().toInstant()
                  + ", and this host's clock says "
                  + Instant.now()
                  + "; set the clocks of both hosts",
              problem);
        }
      }
      return problem;
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
      return next.getAcceptedIssuers();
    }
  }

  private record ByHash(byte[] hash) implements X509TrustManager {
    @Override
    public void checkClientTrusted(X509Certificate[] chain, String kind)
        throws CertificateException {
      throw new CertificateException("this endpoint accepts no client connections");
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String kind)
        throws CertificateException {
      var authority =
          List.of(chain).stream()
              .filter(c -> MessageDigest.isEqual(Authority.hash(c.getPublicKey()), hash))
              .findFirst()
              .orElseThrow(() ->
                  new CertificateException(
                      "this master's certificate authority does not match the token:"
                          + " another master issued the token, or the run folder is new"));
      new OfMaster(trusting(authority)).checkServerTrusted(chain, kind);
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
      return new X509Certificate[0];
    }
  }
}
