package quorate;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** Builds a TLS context from PEM files, such as those that {@code quorate tls} writes. */
final class PemFiles {
  private PemFiles() {}

  static SSLContext load(Path ca, Path certificate, Path key) {
    try {
      KeyStore store = KeyStore.getInstance("PKCS12");
      store.load(null, null);
      for (Certificate authority : certificates(ca)) {
        store.setCertificateEntry("ca" + store.size(), authority);
      }
      TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
      trust.init(store);
      if (certificate != null) {
        Certificate[] chain = certificates(certificate);
        String text = Files.readString(key)
            .replaceFirst("(?s).*-----BEGIN PRIVATE KEY-----([^-]*).*", "$1");
        PrivateKey secret = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm())
            .generatePrivate(new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(text)));
        store.setKeyEntry("client", secret, new char[0], chain);
      }
      KeyManagerFactory keys = KeyManagerFactory.getInstance("SunX509");
      keys.init(store, new char[0]);
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
      return context;
    } catch (IOException | GeneralSecurityException | RuntimeException e) {
      throw new IllegalArgumentException(
          "TLS needs PEM certificates, and an unencrypted key in PKCS #8: " + e, e);
    }
  }

  private static Certificate[] certificates(Path file) throws IOException, GeneralSecurityException {
    // CertificateFactory fails on a private key, which a profile has before its certificates.
    byte[] rest = Files.readString(file, ISO_8859_1)
        .replaceAll("-----BEGIN PRIVATE KEY-----[^-]*-----END PRIVATE KEY-----", "")
        .getBytes(ISO_8859_1);
    CertificateFactory factory = CertificateFactory.getInstance("X.509");
    return factory.generateCertificates(new ByteArrayInputStream(rest)).toArray(Certificate[]::new);
  }
}
