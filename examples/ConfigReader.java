import java.io.*;
import java.net.URI;
import java.net.http.*;
import java.nio.file.*;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.*;
import java.util.concurrent.*;
import javax.net.ssl.*;

/** Follows a Conclave channel, and reports whether each change works. Needs Java 17 or later. */
public final class ConfigReader {
    static final String RENDER = "/v1/render/pay?prefix=app/&channel=live&format=properties";
    static final String ENDPOINT = Objects.requireNonNull(System.getenv("CONCLAVE_ENDPOINT"), "set CONCLAVE_ENDPOINT");
    static final String NAME = Objects.requireNonNull(System.getenv("POD_NAME"), "set POD_NAME");
    static final String TOKEN_FILE = System.getenv("CONCLAVE_CLIENT_TOKEN_FILE");
    static final String CA_FILE = System.getenv("CONCLAVE_CA");
    static HttpClient client;
    static String etag;
    static String state = "applying";

    /** Replace this with your own code. To reject the document, throw before you change anything. */
    static void apply(Properties document) {
        int poolSize = Integer.parseInt(document.getProperty("pool-size"));
        if (poolSize < 1) {
            throw new IllegalArgumentException("pool-size must be a positive integer");
        }
        System.out.println("pool size is " + poolSize);
    }

    static SSLContext loadCAs() throws Exception {
        if (CA_FILE == null) {
            return SSLContext.getDefault();
        }
        var store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        try (var file = new FileInputStream(CA_FILE)) {
            for (var ca : CertificateFactory.getInstance("X.509").generateCertificates(file)) {
                store.setCertificateEntry("ca" + store.size(), ca);
            }
        }
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }

    /** Sends the verdict on the document that etag names. The status is 304 if that document is still current. */
    static HttpResponse<String> report(String query, int timeoutSeconds) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(ENDPOINT).resolve(RENDER + query));
        request.header("Conclave-Reader", NAME + "; state=" + state);
        request.header("Conclave-Reader-Facts", "kind=program");
        if (etag != null) {
            request.header("If-None-Match", etag);
        } else { // Without a quorum, start from values that are up to a day old.
            request.header("Cache-Control", "stale-if-error=86400");
        }
        if (TOKEN_FILE != null) { // The kubelet rotates the token, so read it for each request.
            request.header("Authorization", "Bearer " + Files.readString(Path.of(TOKEN_FILE)).strip());
        }
        if (client == null) {
            client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).sslContext(loadCAs()).build();
        }
        var pending = client.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString());
        try {
            return pending.get(timeoutSeconds, TimeUnit.SECONDS); // Unlike request.timeout, this covers the body.
        } finally {
            pending.cancel(true);
        }
    }

    /** Waits for a change, and applies it. */
    static void poll() throws Exception {
        var response = etag == null ? report("", 10) : report("&wait=30s", 40);
        if (response.statusCode() == 304) {
            return;
        }
        if (response.statusCode() != 200) {
            throw new IOException("status " + response.statusCode() + ": " + response.body());
        }
        etag = response.headers().firstValue("ETag").orElseThrow();
        try {
            var document = new Properties();
            document.load(new StringReader(response.body()));
            apply(document);
            state = "accepted";
        } catch (Exception error) {
            System.err.println("rejected: " + error);
            state = "rejected; reason=check";
        }
    }

    /** Applies each change until the thread is interrupted. */
    static void follow() throws InterruptedException {
        long backoff = 250;
        while (true) {
            try {
                poll();
                backoff = 250;
            } catch (InterruptedException stop) {
                throw stop;
            } catch (Exception error) {
                System.err.println("read failed: " + error);
                client = null; // A new client reloads the CAs, and lets the Service pick another member.
                Thread.sleep(ThreadLocalRandom.current().nextLong(backoff / 2, backoff));
                backoff = Math.min(2 * backoff, 5000);
            }
        }
    }

    public static void main(String[] args) throws Exception {
        var reader = Thread.currentThread();
        var finished = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            reader.interrupt();
            finished.completeOnTimeout(null, 10, TimeUnit.SECONDS).join();
        }));
        try {
            follow();
        } catch (InterruptedException stop) {
            // Without this report, a rollout would blame its candidate for the reader's silence.
            state = "leaving";
            report("", 5);
        } finally {
            finished.complete(null);
        }
    }
}
