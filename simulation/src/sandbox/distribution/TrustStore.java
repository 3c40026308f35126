import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;

/** Usage: java TrustStore.java BUNDLE STORE. Writes the certificates of a PEM bundle into a trust store. */
public class TrustStore {
    public static void main(String[] arguments) throws Exception {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        try (InputStream bundle = Files.newInputStream(Path.of(arguments[0]))) {
            for (Certificate certificate : CertificateFactory.getInstance("X.509").generateCertificates(bundle)) {
                store.setCertificateEntry("ca-" + store.size(), certificate);
            }
        }
        Path target = Path.of(arguments[1]);
        Path partial = Files.createTempFile(target.getParent(), "trust", null);
        try (OutputStream output = Files.newOutputStream(partial)) {
            store.store(output, new char[0]);
        }
        Files.move(partial, target, StandardCopyOption.ATOMIC_MOVE);
    }
}
