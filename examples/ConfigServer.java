package examples;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Properties;

/** An HTTP server that gets its configuration from ConfigReader. It listens at HOST and PORT. */
public final class ConfigServer {
    private static volatile int poolSize;

    /** Checks everything first, and then switches to the new values in one step. */
    private static void apply(Properties config) throws Exception {
        int size = Integer.parseInt(config.getProperty("pool-size"));
        if (size < 1) {
            throw new IllegalArgumentException("pool-size must be a positive integer");
        }
        poolSize = size;
        System.out.println("pool size is " + size);
    }

    private static void respond(HttpExchange exchange, int status, String text) throws IOException {
        try (exchange) {
            var body = (text + "\n").getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(status, body.length);
            exchange.getResponseBody().write(body);
        }
    }

    public static void main(String[] args) throws IOException {
        var reader = new ConfigReader("pay", "live", "app.yaml", ConfigServer::apply);
        var host = System.getenv().getOrDefault("HOST", "0.0.0.0");
        int port = Integer.parseInt(System.getenv().getOrDefault("PORT", "8080"));
        var server = HttpServer.create(new InetSocketAddress(host, port), 0);
        server.createContext("/", exchange -> {
            if (!reader.isReady()) {
                respond(exchange, 503, "no configuration yet");
            } else if (exchange.getRequestURI().getPath().equals("/readyz")) {
                respond(exchange, 200, "ok");
            } else {
                respond(exchange, 200, "pool size is " + poolSize);
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            reader.onShutdown();
            server.stop(1); // Running requests get a second.
        }));
        reader.start();
        server.start();
    }
}
