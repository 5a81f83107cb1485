"""Follows a Conclave channel, and reports whether each change works. Needs Python 3.9 or later."""

import http.client
import json
import os
import random
import signal
import ssl
import sys
import time
from contextlib import closing, suppress
from pathlib import Path
from urllib.parse import urlsplit

RENDER = "/v1/render/pay?prefix=app/&channel=live"
ENDPOINT = urlsplit(os.environ["CONCLAVE_ENDPOINT"])
NAME = os.environ["POD_NAME"]
TOKEN_FILE = os.environ.get("CONCLAVE_CLIENT_TOKEN_FILE")
CA_FILE = os.environ.get("CONCLAVE_CA")


def apply(document: bytes) -> None:
    """Replace this with your own code. To reject the document, raise before you change anything."""
    pool_size = json.loads(document).get("pool-size")
    if type(pool_size) is not int or pool_size < 1:
        raise ValueError("pool-size must be a positive integer")
    print(f"pool size is {pool_size}", flush=True)


def connect(timeout: float) -> http.client.HTTPConnection:
    """Return a new connection, so that the Service can pick another member and a rotated CA takes effect."""
    if ENDPOINT.scheme == "http":
        return http.client.HTTPConnection(ENDPOINT.netloc, timeout=timeout)
    context = ssl.create_default_context(cafile=CA_FILE)
    return http.client.HTTPSConnection(ENDPOINT.netloc, timeout=timeout, context=context)


def report(etag: str, state: str, query: str, timeout: float) -> tuple[str, bytes]:
    """Send the verdict on the document that etag names. Return the current ETag, and the document if it changed."""
    headers = {"Conclave-Reader": f"{NAME}; state={state}", "Conclave-Reader-Facts": "kind=program"}
    if etag:
        headers["If-None-Match"] = etag
    else:  # Without a quorum, start from values that are up to a day old.
        headers["Cache-Control"] = "stale-if-error=86400"
    if TOKEN_FILE:  # The kubelet rotates the token, so read it for each request.
        headers["Authorization"] = "Bearer " + Path(TOKEN_FILE).read_text().strip()
    with closing(connect(timeout)) as connection:
        connection.request("GET", RENDER + query, headers=headers)
        response = connection.getresponse()
        body = response.read()
    if response.status not in (200, 304) or "ETag" not in response.headers:
        raise OSError(f"status {response.status}: {body.decode(errors='replace')}")
    return response.headers["ETag"], body


def try_apply(document: bytes) -> str:
    """Apply the document, and return the verdict."""
    try:
        apply(document)
    except Exception as error:
        print(f"rejected: {error}", file=sys.stderr)
        return "rejected; reason=check"
    return "accepted"


def follow() -> None:
    """Apply each change until the process is interrupted."""
    etag = ""
    state = "applying"
    backoff = 0.25
    with suppress(KeyboardInterrupt):
        while True:
            try:
                if etag:
                    current, document = report(etag, state, "&wait=30s", timeout=40)
                else:
                    current, document = report(etag, state, "", timeout=10)
            except (OSError, http.client.HTTPException) as error:
                print(f"read failed: {error}", file=sys.stderr)
                time.sleep(random.uniform(backoff / 2, backoff))
                backoff = min(2 * backoff, 5)
                continue
            backoff = 0.25
            if current != etag:
                etag = current
                state = try_apply(document)
    # Without this report, a rollout would blame its candidate for the reader's silence.
    with suppress(OSError, http.client.HTTPException):
        report(etag, "leaving", "", timeout=5)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    follow()
