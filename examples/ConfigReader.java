package examples;

import static java.lang.System.Logger.Level.WARNING;
import static java.nio.charset.StandardCharsets.*;

import java.io.*;
import java.net.*;
import java.net.http.*;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.file.*;
import java.security.*;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import javax.net.ssl.*;

/**
 * Follows a Conclave channel, and reports whether each change works. Copy this file unchanged. Needs Java 17.
 * The variables CONCLAVE_ENDPOINT, CONCLAVE_CLIENT_TOKEN_FILE, CONCLAVE_CA and POD_NAME configure the connection.
 */
public final class ConfigReader {
    /**
     * Runs in a background thread, one call at a time. To reject a document, it throws before it changes anything.
     * Returning accepts the document, so it must join any future that it starts.
     */
    public interface Apply {
        void apply(Properties config) throws Exception;
    }

    private record Response(int status, HttpHeaders headers, byte[] body) {
        String header(String name) {
            return headers.firstValue(name).orElse("");
        }
    }

    private static final int MAX_BYTES = 16 << 20;
    // The last report and readOnce are retried for this long, which outlasts an election.
    private static final int RETRY_SECONDS = 5;
    // A silent member uses up RETRY_SECONDS, but the next connection may reach another member.
    private static final int READ_ONCE_TRIES = 3;
    private static final String NO_REPORT = ""; // A request with this state names no reader.
    private static final String CONDITION = "spring\\.config\\.activate\\..*|spring\\.profiles(\\[\\d+])?";
    private static final System.Logger LOG = System.getLogger("conclave");

    private final URI url;
    private final String name;
    private final List<String> requiredHeaders;
    private final Apply apply;
    private final CountDownLatch ready = new CountDownLatch(1);
    private final Thread thread = daemon("conclave-reader", this::follow);
    private volatile boolean isLeaving;
    private volatile HttpClient client;
    private volatile String clientCAs;
    private String etag = ""; // It is empty until the first document arrives.
    private byte[] document;
    private List<String> warnings = List.of();
    private boolean isCandidate;
    private boolean inOutage;
    private String state = "applying";
    private String facts = "kind=program";

    /** Prepares to call apply with a file of a channel, converted to properties, and again after each change. */
    public ConfigReader(String namespace, String channel, String file, Apply apply) {
        this(namespace, channel, file, apply, "");
    }

    /** An empty file selects all keys. query has further parameters of the render, such as "prefix=app/". */
    public ConfigReader(String namespace, String channel, String file, Apply apply, String query) {
        var endpoint = env("CONCLAVE_ENDPOINT").replaceFirst("/+$", "");
        if (endpoint.matches(".*,\\s*https?://.*")) {
            throw new IllegalArgumentException(
                "CONCLAVE_ENDPOINT has a list, but this reader takes one URL; use the cluster's Service");
        }
        if (!endpoint.matches("https?://[^\\s@?#]+") || endpoint.endsWith("/v1")) {
            throw new IllegalArgumentException(
                "set CONCLAVE_ENDPOINT to a URL such as http://cfg:8400, without a user, a query or /v1");
        }
        name = env("POD_NAME").isEmpty() ? hostName() : env("POD_NAME");
        if (!name.matches("[\\w.:@/-]{1,253}")) {
            throw new IllegalArgumentException(
                "POD_NAME must have 1 to 253 letters, digits and characters of . _ - : @ /");
        }
        url = URI.create(endpoint + "/v1/render/" + URLEncoder.encode(namespace, UTF_8)
            + "?format=properties&channel=" + URLEncoder.encode(channel, UTF_8)
            + (file.isEmpty() ? "" : "&key=" + URLEncoder.encode(file, UTF_8))
            + (query.isEmpty() ? "" : "&" + query));
        requiredHeaders = file.isEmpty() ? List.of("Conclave-Release")
            : List.of("Conclave-Release", "Conclave-Sources");
        this.apply = apply;
    }

    /**
     * Returns the stable release's file. It neither reports nor calls apply.
     * Use it instead of start in a command or a migration, which a rollout must not take for a restarted server.
     */
    public Properties readOnce() throws IOException, InterruptedException {
        var response = requestWithRetries(NO_REPORT, READ_ONCE_TRIES);
        checkResponse(response);
        for (var warning : response.headers.allValues("Conclave-Warning")) {
            LOG.log(WARNING, "warning: " + warning);
        }
        return parse(response.body);
    }

    /** Starts to read in a daemon thread. Call it once. */
    public void start() {
        thread.start();
    }

    /** Returns whether apply has succeeded once. */
    public boolean isReady() {
        return ready.getCount() == 0;
    }

    /** Waits until apply has succeeded once, and returns whether it has. */
    public boolean waitReady(Duration timeout) throws InterruptedException {
        return ready.await(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }

    /**
     * Reports that this reader leaves, so that a rollout doesn't count it as failed. Waits up to 10 s.
     * Call it only on an orderly end. A shutdown hook also runs after a crash, so call onShutdown there.
     */
    public void stop() {
        isLeaving = true;
        endThread();
    }

    /**
     * Calls stop if a signal is ending the JVM. Otherwise, as after System.exit or a failed start, it ends the reader
     * without a report, so that a rollout notices the failure. Call it from a shutdown hook or a PreDestroy method.
     */
    public void onShutdown() {
        // No API tells a hook why it runs. But the thread that handles a signal lives until all hooks have ended.
        boolean hasSignal = Thread.getAllStackTraces().keySet().stream()
            .anyMatch(other -> other.getName().matches("SIG(TERM|INT|HUP) handler"));
        if (hasSignal) {
            stop();
        } else {
            endThread();
        }
    }

    private synchronized void endThread() {
        thread.interrupt();
        try {
            thread.join(10_000);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private void follow() {
        try {
            long backoff = 250;
            while (true) {
                long nextPoll = System.nanoTime() + TimeUnit.SECONDS.toNanos(1);
                boolean changed = poll();
                boolean mustRetry = !etag.isEmpty() && !isReady();
                if (changed || mustRetry) {
                    applyWhileReporting();
                }
                // A rollout blames its candidate only for readers that worked on the stable release.
                if (!state.equals("applying") && !isCandidate) {
                    facts = "kind=program; stable=" + (state.equals("accepted") ? "worked" : "failed");
                }
                if (inOutage || !isReady()) {
                    Thread.sleep(ThreadLocalRandom.current().nextLong(backoff / 2, backoff));
                    backoff = Math.min(2 * backoff, 5000);
                    continue;
                }
                backoff = 250;
                if (!changed) { // A proxy may respond without waiting.
                    TimeUnit.NANOSECONDS.sleep(nextPoll - System.nanoTime());
                }
            }
        } catch (InterruptedException stop) {
            if (isLeaving && !etag.isEmpty()) {
                leave();
            }
            client = null; // Its threads end when it is collected.
        }
    }

    private void leave() {
        try {
            requestWithRetries("leaving", 1);
        } catch (IOException | InterruptedException ignored) {
            // The reader will be listed as silent.
        }
    }

    /** Repeats a request while no member serves it. After RETRY_SECONDS and minTries, the last try decides. */
    private Response requestWithRetries(String reportedState, int minTries) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(RETRY_SECONDS);
        for (int tries = 1; ; tries++) {
            boolean hasMinTries = tries >= minTries;
            try {
                var response = request(reportedState, 0);
                if (response.status < 500 || (hasMinTries && System.nanoTime() - deadline >= 0)) {
                    return response;
                }
            } catch (IOException error) {
                if (hasMinTries && System.nanoTime() - deadline >= 0) {
                    throw new IOException("read failed: " + url.getAuthority() + ": " + error.getMessage(), error);
                }
            }
            Thread.sleep(250);
        }
    }

    /** Reports the verdict, and returns whether a new document arrived. */
    private boolean poll() throws InterruptedException {
        if (isReady() && !inOutage) {
            try {
                return read(30);
            } catch (IOException ignored) {
                // A proxy or a member may cut a long poll. Only a plain read shows an outage.
            }
        }
        try {
            boolean changed = read(0);
            if (inOutage) {
                LOG.log(WARNING, "reads work again");
            }
            inOutage = false;
            return changed;
        } catch (IOException error) {
            LOG.log(WARNING, "read failed: " + url.getAuthority() + ": " + error.getMessage());
            inOutage = true;
            return false;
        }
    }

    private boolean read(int waitSeconds) throws IOException, InterruptedException {
        var response = request(state, waitSeconds);
        var release = response.header("Conclave-Release");
        boolean offersCandidate = release.endsWith("; candidate");
        if (response.status == 304 && !etag.isEmpty()) {
            if (!release.isEmpty()) { // The candidate may have become the stable release.
                isCandidate = offersCandidate;
            }
            return false;
        }
        checkResponse(response);
        if (offersCandidate && response.header("Conclave-Consistency").equals("local")) {
            throw new IOException("no quorum answered, and the member offers a candidate that may have been withdrawn");
        }
        logNewWarnings(response);
        boolean changed = !Arrays.equals(response.body, document); // A proxy may change or remove the ETag.
        etag = response.headers.firstValue("ETag").orElse("\"unknown\"");
        document = response.body;
        isCandidate = offersCandidate;
        if (changed) {
            state = "applying";
        }
        return changed;
    }

    /** Throws unless the response is a document of the channel. */
    private void checkResponse(Response response) throws IOException {
        if (response.status != 200) {
            var text = new String(response.body, 0, Math.min(response.body.length, 500), UTF_8);
            throw new IOException("status " + response.status + ": " + text.replaceAll("\\p{Cc}", " "));
        }
        for (var header : requiredHeaders) {
            if (response.header(header).isEmpty()) {
                throw new IOException(
                    "the response has no " + header + " header; check the endpoint, and any proxy before it");
            }
        }
    }

    private void logNewWarnings(Response response) {
        var current = new ArrayList<>(response.headers.allValues("Conclave-Warning"));
        if (response.header("ETag").isEmpty()) {
            current.add("a proxy removes the ETag, so rollouts get no verdict; configure it to pass that header on");
        }
        for (var warning : current) {
            if (!warnings.contains(warning)) {
                LOG.log(WARNING, "warning: " + warning);
            }
        }
        warnings = current;
    }

    /** Calls apply, and reports each second meanwhile, so that a slow reader isn't listed as silent. */
    private void applyWhileReporting() throws InterruptedException {
        var task = new FutureTask<Void>(() -> { // It catches every Throwable.
            apply.apply(parse(document));
            ready.countDown();
            return null;
        });
        var worker = daemon("conclave-apply", task);
        worker.start();
        worker.join(1000);
        while (worker.isAlive()) {
            try {
                request(state, 0);
            } catch (IOException ignored) {
                // The next poll logs an outage.
            }
            worker.join(1000);
        }
        try {
            task.get();
            state = "accepted";
        } catch (ExecutionException error) {
            state = "rejected; reason=check";
            LOG.log(WARNING, "rejected: " + error.getCause());
        }
    }

    private static Properties parse(byte[] document) throws IOException {
        var config = new Properties();
        config.load(new StringReader(decode(document)));
        // Properties ignores #---, so the last document would win, whatever its profile.
        if (config.stringPropertyNames().stream().anyMatch(key -> key.matches(CONDITION))) {
            throw new IllegalArgumentException("the file has Spring profiles; pass a query such as profile=prod");
        }
        return config;
    }

    /** Decodes properties. A file that needs no merge arrives as it was stored, in any of these encodings. */
    private static String decode(byte[] document) {
        try {
            return UTF_8.newDecoder().decode(ByteBuffer.wrap(document)).toString().replaceFirst("^\uFEFF", "");
        } catch (CharacterCodingException notUtf8) {
            var latin1 = new String(document, ISO_8859_1);
            boolean hasUtf16Mark = latin1.startsWith("\u00FF\u00FE") || latin1.startsWith("\u00FE\u00FF");
            return hasUtf16Mark ? new String(document, UTF_16) : latin1;
        }
    }

    /** Reports a state. The member waits up to waitSeconds for a change. */
    private Response request(String reportedState, int waitSeconds) throws IOException, InterruptedException {
        var body = new ByteArrayOutputStream();
        var bodyHandler = HttpResponse.BodyHandlers.ofByteArrayConsumer(chunk -> {
            if (body.size() <= MAX_BYTES) {
                chunk.ifPresent(body::writeBytes);
            }
        });
        try {
            var pending = currentClient().sendAsync(newRequest(reportedState, waitSeconds), bodyHandler);
            try {
                var response = pending.get(waitSeconds + 15, TimeUnit.SECONDS); // A request's timeout omits the body.
                if (body.size() > MAX_BYTES) {
                    throw new IOException("the response is longer than 16 MiB");
                }
                return new Response(response.statusCode(), response.headers(), body.toByteArray());
            } finally {
                pending.cancel(true);
            }
        } catch (ExecutionException error) {
            throw new IOException(error.getCause());
        } catch (IOException | GeneralSecurityException | TimeoutException | RuntimeException error) {
            throw new IOException(error); // The message then has the class, which is all that some errors say.
        }
    }

    private HttpRequest newRequest(String reportedState, int waitSeconds) throws IOException {
        var request = HttpRequest.newBuilder(url);
        boolean reports = !reportedState.equals(NO_REPORT);
        if (reports) {
            request.header("Conclave-Reader", name + "; state=" + reportedState);
            request.header("Conclave-Reader-Facts", facts);
        }
        if (reports && !etag.isEmpty()) {
            request.header("If-None-Match", etag);
        } else { // Without a quorum, start from values that are up to a day old.
            request.header("Cache-Control", "stale-if-error=86400");
        }
        if (waitSeconds > 0) { // Unlike the parameter wait, this is no error if a proxy removes If-None-Match.
            request.header("Prefer", "wait=" + waitSeconds);
        }
        if (!env("CONCLAVE_OPTIONAL").isEmpty()) { // the overlays and files that may be absent
            request.header("Conclave-Optional",
                URLEncoder.encode(env("CONCLAVE_OPTIONAL"), UTF_8).replace("%2C", ",").replace('+', ' '));
        }
        var tokenFile = env("CONCLAVE_CLIENT_TOKEN_FILE");
        if (!tokenFile.isEmpty()) { // The kubelet rotates the token, so read it for each request.
            var token = readFile(tokenFile).replace("\uFEFF", "").strip().split("\n")[0].strip();
            if (!token.matches("[!-~]{1,8192}")) { // The error of HttpRequest would quote the token.
                throw new IOException(
                    tokenFile + " must start with a token of ASCII characters, without spaces or \"Bearer\"");
            }
            request.header("Authorization", "Bearer " + token);
        }
        return request.build();
    }

    /** Returns the client. Only new CAs replace it, because Java 17 can't close a client and its threads. */
    private HttpClient currentClient() throws IOException, GeneralSecurityException {
        var cas = env("CONCLAVE_CA").isEmpty() ? null : readFile(env("CONCLAVE_CA"));
        if (client == null || !Objects.equals(cas, clientCAs)) {
            client = HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .proxy(HttpClient.Builder.NO_PROXY)
                .connectTimeout(Duration.ofSeconds(15)) // It includes the TLS handshake, which is slow in a cold JVM.
                .sslContext(cas == null ? SSLContext.getDefault() : trusting(cas))
                .build();
            clientCAs = cas;
        }
        return client;
    }

    private static SSLContext trusting(String cas) throws IOException, GeneralSecurityException {
        var store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        var pem = new ByteArrayInputStream(cas.getBytes(UTF_8));
        for (var ca : CertificateFactory.getInstance("X.509").generateCertificates(pem)) {
            store.setCertificateEntry("ca" + store.size(), ca);
        }
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }

    private static String hostName() {
        if (!env("HOSTNAME").isEmpty()) {
            return env("HOSTNAME");
        }
        try {
            // Prefer Linux's file, because getLocalHost fails if the name doesn't resolve.
            var file = "/proc/sys/kernel/hostname";
            return Files.isReadable(Path.of(file)) ? readFile(file).strip() : InetAddress.getLocalHost().getHostName();
        } catch (IOException error) {
            throw new IllegalArgumentException("set POD_NAME, because the host name is unknown", error);
        }
    }

    private static String readFile(String path) throws IOException {
        return new String(Files.readAllBytes(Path.of(path)), UTF_8);
    }

    private static String env(String variable) {
        return System.getenv().getOrDefault(variable, "");
    }

    private static Thread daemon(String name, Runnable work) {
        var thread = new Thread(work, name);
        thread.setDaemon(true);
        return thread;
    }

    /** A demonstration, which runs only if this file is the program. */
    public static void main(String[] args) throws InterruptedException {
        var demo = new ConfigReader("pay", "live", "", config -> {
            int poolSize = Integer.parseInt(config.getProperty("pool-size"));
            if (poolSize < 1) {
                throw new IllegalArgumentException("pool-size must be a positive integer");
            }
            System.out.println("pool size is " + poolSize);
        }, "prefix=app/");
        Runtime.getRuntime().addShutdownHook(new Thread(demo::onShutdown));
        demo.start();
        demo.thread.join();
    }
}
