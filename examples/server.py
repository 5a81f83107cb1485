"""An HTTP server that gets its configuration from reader.py. It listens at HOST and PORT."""

import os
import signal
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from reader import ConfigReader

pool_size = 0


def apply(config: Any) -> None:
    """Check everything first, and then switch to the new values in one step."""
    global pool_size
    size = config.get("pool-size")
    if type(size) is not int or size < 1:
        raise ValueError("pool-size must be a positive integer")
    pool_size = size
    print(f"pool size is {size}", flush=True)


reader = ConfigReader("pay", "live", "app.yaml", apply)


class Handler(BaseHTTPRequestHandler):
    timeout = 10  # An idle connection delays the shutdown by at most this many seconds.

    def do_GET(self) -> None:
        if not reader.wait_ready(0):
            self.respond(503, "no configuration yet")
        elif self.path == "/readyz":
            self.respond(200, "ok")
        else:
            self.respond(200, f"pool size is {pool_size}")

    def respond(self, status: int, text: str) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())

    def log_request(self, code: object = None, size: object = None) -> None:
        """Keep the probes out of the log."""


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    address = (os.environ.get("HOST", ""), int(os.environ.get("PORT") or 8080))
    with ThreadingHTTPServer(address, Handler) as server:
        server.daemon_threads = False  # Closing the server then waits for the running requests.
        with suppress(KeyboardInterrupt):
            reader.start()
            server.serve_forever()
        reader.stop()  # Only a signal leads here. A crash must skip this call, so that a rollout notices it.


if __name__ == "__main__":
    main()
