"""Follows a Conclave channel, and reports whether each change works. Needs Python 3.9.

Install it as the package conclave-reader, or copy this file unchanged.
The variables CONCLAVE_ENDPOINT, CONCLAVE_CLIENT_TOKEN_FILE, CONCLAVE_CA and POD_NAME configure the connection.
"""

from __future__ import annotations

import asyncio
import http.client
import inspect
import json
import logging
import os
import random
import re
import signal
import socket
import ssl
import threading
import time
from concurrent.futures import Future
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Awaitable, Callable
from urllib.parse import quote, urlsplit

MAX_BYTES = 16 << 20
_RETRY_SECONDS = 5  # The last report and read_once are retried for this long, which outlasts an election.
_READ_ONCE_TRIES = 3  # A silent member uses up _RETRY_SECONDS, but the next connection may reach another member.
_NO_REPORT = ""  # A request with this state names no reader.
_VERIFY_PARTIAL_CHAIN = 0x80000  # Python 3.9 has no name for this flag of OpenSSL.
_NEEDS_LOOP = "apply is async, so call start in your program's running event loop, as in an ASGI lifespan handler"
_FORKED_AFTER_START = ("a process forked after it started its reader. If it is a server's master, rollouts test "
                       "changes in a process that serves nothing: call start only in each worker")
log = logging.getLogger("conclave")
_unforked_readers: set[ConfigReader] = set()  # These readers run, and their process hasn't forked since their start.


class ConfigReader:
    """Calls apply with a file of a channel, parsed as JSON, and again after each change.

    apply runs in a background thread, one call at a time. To reject a document, it raises before it changes anything.
    An async apply runs in the event loop that called start.
    An empty file selects all keys. query has further parameters of the render, such as "prefix=app/".
    name must be unique among the file's readers, and defaults to POD_NAME or the host name.
    per_process appends the process ID to the name, for a server with several workers. A fork implies it.
    """

    def __init__(self, namespace: str, channel: str, file: str, apply: Callable[[Any], object],
                 *, query: str = "", name: str = "", per_process: bool = False) -> None:
        endpoint = os.environ.get("CONCLAVE_ENDPOINT", "").rstrip("/")
        if re.search(r",\s*https?://", endpoint):
            raise ValueError("CONCLAVE_ENDPOINT has a list, but this reader takes one URL; use the cluster's Service")
        if not re.fullmatch(r"https?://[^\s@?#]+", endpoint) or endpoint.endswith("/v1"):
            raise ValueError("set CONCLAVE_ENDPOINT to a URL such as http://cfg:8400, without a user, a query or /v1")
        self._base_name = name or os.environ.get("POD_NAME") or socket.gethostname()
        if not re.fullmatch(r"[A-Za-z0-9._:@/-]{1,253}", self._base_name):
            raise ValueError("name or POD_NAME must have 1 to 253 letters, digits and characters of . _ - : @ /")
        self._url = urlsplit(f"{endpoint}/v1/render/{quote(namespace)}?channel={quote(channel)}&format=json"
                             + (f"&key={quote(file)}" if file else "") + (f"&{query}" if query else ""))
        self._required_headers = ["Conclave-Release", "Conclave-Sources"] if file else ["Conclave-Release"]
        self._apply = apply
        self._warned_pid = 0
        self._reset(per_process)

    def _reset(self, per_process: bool) -> None:
        """Create the state that belongs to one process. A fork copies it, but not the thread that updates it."""
        suffix = f"-{os.getpid()}" if per_process else ""
        self._name = self._base_name[:253 - len(suffix)] + suffix
        self._is_async = inspect.iscoroutinefunction(self._apply)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._ready = threading.Event()
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="conclave-reader", daemon=True)
        self._socket: socket.socket | None = None
        self._etag = ""  # It is empty until the first document arrives.
        self._document = b""
        self._warnings: list[str] = []
        self._is_candidate = False
        self._in_outage = False
        self._state = "applying"
        self._facts = "kind=program"
        self._pid = os.getpid()

    def _is_inherited(self) -> bool:
        """Return whether the state is a parent process's. os.register_at_fork would miss the forks of uWSGI."""
        return self._pid != os.getpid()

    def read_once(self) -> Any:
        """Return the stable release's file, parsed as JSON, or raise an OSError. It neither reports nor calls apply.

        Use it instead of start in a command or a migration, which a rollout must not take for a restarted server.
        """
        status, headers, body = self._request_with_retries(_NO_REPORT, min_tries=_READ_ONCE_TRIES)
        self._check_response(status, headers, body)
        for warning in headers.get_all("Conclave-Warning", []):
            log.warning("warning: %s", warning)
        return json.loads(body)

    def start(self) -> None:
        """Start to read in the background. Call it once in each process that needs the values."""
        if self._is_inherited():
            if self._thread.ident is not None:
                log.warning(_FORKED_AFTER_START)
            self._reset(per_process=True)
        self._loop = _running_loop()
        if self._is_async and not self._loop:
            raise TypeError(_NEEDS_LOOP)
        self._thread.start()
        _unforked_readers.add(self)

    def wait_ready(self, timeout: float) -> bool:
        """Wait up to timeout seconds until apply has succeeded once in this process, and return whether it has."""
        if self._is_inherited():
            self._warn_unready("this process was forked, and gets no changes until it calls start")
            time.sleep(timeout)
            return not self._is_inherited() and self._ready.is_set()
        if self._thread.ident is None:
            self._warn_unready("this process hasn't called start")
        blocks_apply = self._is_async and self._loop and self._loop is _running_loop()
        if blocks_apply and timeout and not self._ready.is_set():
            raise RuntimeError("this wait would block the async apply; use await asyncio.to_thread(wait_ready, ...)")
        return self._ready.wait(timeout)

    def _warn_unready(self, cause: str) -> None:
        if self._warned_pid != os.getpid():
            self._warned_pid = os.getpid()
            log.warning("not ready: %s", cause)

    def stop(self) -> None:
        """Report that this reader leaves, so that a rollout doesn't count it as failed. Waits up to 10 s.

        Call it only on an orderly end. In atexit or finally, it would also hide a crash from the rollout.
        """
        if self._is_inherited():  # The socket is the parent's long poll.
            return
        _unforked_readers.discard(self)
        self._stopping.set()
        if self._socket:
            with suppress(OSError):  # End the long poll. SSLSocket's own method isn't safe from another thread.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)
        if self._thread.is_alive():
            self._thread.join(10)

    def _follow(self) -> None:
        backoff = 0.25
        while not self._stopping.is_set():
            self._wait_for_loop()
            next_poll = time.monotonic() + 1
            changed = self._poll()
            must_retry = self._etag and not self._ready.is_set()
            if (changed or must_retry) and not self._stopping.is_set():
                self._apply_while_reporting()
            # A rollout blames its candidate only for readers that worked on the stable release.
            if self._state != "applying" and not self._is_candidate:
                self._facts = "kind=program; stable=" + ("worked" if self._state == "accepted" else "failed")
            if self._in_outage or not self._ready.is_set():
                self._stopping.wait(random.uniform(backoff / 2, backoff))
                backoff = min(2 * backoff, 5)
                continue
            backoff = 0.25
            if not changed:  # A proxy may respond without waiting.
                self._stopping.wait(next_poll - time.monotonic())
        if self._etag:
            with suppress(Exception):
                self._request_with_retries("leaving", min_tries=1)

    def _wait_for_loop(self) -> None:
        """Stay silent while the event loop of an async apply is blocked, because the program then serves nothing."""
        if not self._is_async or not self._loop:
            return
        responded = threading.Event()
        with suppress(RuntimeError):  # A closed loop never responds.
            self._loop.call_soon_threadsafe(responded.set)
        warn_at = time.monotonic() + 5
        while not responded.is_set() and not self._stopping.is_set():
            if time.monotonic() > warn_at:
                log.warning("no changes or reports: the event loop that called start is blocked or has ended")
                warn_at += 60
            responded.wait(0.1)

    def _request_with_retries(self, state: str, min_tries: int) -> tuple[int, http.client.HTTPMessage, bytes]:
        """Repeat a request while no member serves it. After _RETRY_SECONDS and min_tries, the last try decides."""
        deadline = time.monotonic() + _RETRY_SECONDS
        tries = 0

        def is_last_try() -> bool:
            return tries >= min_tries and time.monotonic() >= deadline

        while True:
            tries += 1
            try:
                status, headers, body = self._request(state, wait=0)
                if status < 500 or is_last_try():
                    return status, headers, body
            except (OSError, http.client.HTTPException) as error:
                if is_last_try():
                    raise OSError(f"read failed: {self._url.netloc}: {type(error).__name__}: {error}") from error
            time.sleep(0.25)

    def _poll(self) -> bool:
        """Report the verdict, and return whether a new document arrived."""
        if self._ready.is_set() and not self._in_outage:
            with suppress(Exception):  # A proxy or a member may cut a long poll. Only a plain read shows an outage.
                return self._read(wait=30)
        if self._stopping.is_set():
            return False
        try:
            changed = self._read(wait=0)
        except Exception as error:
            if not self._stopping.is_set():
                log.warning("read failed: %s: %s: %s", self._url.netloc, type(error).__name__, error)
            self._in_outage = True
            return False
        if self._in_outage:
            log.warning("reads work again")
        self._in_outage = False
        return changed

    def _read(self, wait: int) -> bool:
        status, headers, body = self._request(self._state, wait)
        is_candidate = headers.get("Conclave-Release", "").endswith("; candidate")
        if status == 304 and self._etag:
            if "Conclave-Release" in headers:  # The candidate may have become the stable release.
                self._is_candidate = is_candidate
            return False
        self._check_response(status, headers, body)
        if is_candidate and headers.get("Conclave-Consistency") == "local":
            raise OSError("no quorum answered, and the member offers a candidate that may have been withdrawn")
        warnings: list[str] = headers.get_all("Conclave-Warning", [])
        if "ETag" not in headers:
            warnings.append("a proxy removes the ETag, so rollouts get no verdict; configure it to pass that header on")
        for warning in warnings:
            if warning not in self._warnings:
                log.warning("warning: %s", warning)
        self._warnings = warnings
        changed = not self._etag or body != self._document  # A proxy may change or remove the ETag.
        self._etag = headers.get("ETag") or '"unknown"'
        self._document = body
        self._is_candidate = is_candidate
        if changed:
            self._state = "applying"
        return changed

    def _check_response(self, status: int, headers: http.client.HTTPMessage, body: bytes) -> None:
        """Raise an OSError unless the response is a document of the channel."""
        if status != 200:
            raise OSError(f"status {status}: {body[:500].decode(errors='replace')!r}")
        for header in self._required_headers:
            if header not in headers:
                raise OSError(f"the response has no {header} header; check the endpoint, and any proxy before it")

    def _apply_while_reporting(self) -> None:
        """Call apply, and report each second meanwhile, so that a slow reader isn't listed as silent."""
        state = self._state
        worker = threading.Thread(target=self._try_apply, name="conclave-apply", daemon=True)
        worker.start()
        worker.join(1)
        while worker.is_alive() and not self._stopping.is_set():
            with suppress(Exception):
                self._request(state, wait=0)
            worker.join(1)

    def _try_apply(self) -> None:
        try:
            result = self._apply(json.loads(self._document))
            self._finish_apply(result)
        except BaseException as error:  # This includes the SystemExit of sys.exit.
            self._state = "rejected; reason=check"
            log.warning("rejected: %r", error)
        else:
            self._state = "accepted"
            self._ready.set()

    def _finish_apply(self, result: object) -> None:
        """Wait for any work that apply returned instead of doing it, and raise that work's error."""
        if inspect.isgenerator(result) or inspect.isasyncgen(result):
            raise TypeError("apply is a generator, so its body didn't run; remove its yield")
        if isinstance(result, Future):
            result.result()
        elif inspect.isawaitable(result):
            if not self._loop:
                raise TypeError(_NEEDS_LOOP)
            self._is_async = True
            error = asyncio.run_coroutine_threadsafe(_error_of(result), self._loop).result()
            if error is not None:
                raise error

    def _request(self, state: str, wait: int) -> tuple[int, http.client.HTTPMessage, bytes]:
        """Report a state. The member waits up to wait seconds for a change."""
        headers = {}
        if state != _NO_REPORT:
            headers["Conclave-Reader"] = f"{self._name}; state={state}"
            headers["Conclave-Reader-Facts"] = self._facts
        if state != _NO_REPORT and self._etag:
            headers["If-None-Match"] = self._etag
        else:  # Without a quorum, start from values that are up to a day old.
            headers["Cache-Control"] = "stale-if-error=86400"
        if wait:  # Unlike the parameter wait, this is no error if a proxy removes If-None-Match.
            headers["Prefer"] = f"wait={wait}"
        if os.environ.get("CONCLAVE_OPTIONAL"):  # the overlays and files that may be absent
            headers["Conclave-Optional"] = quote(os.environ["CONCLAVE_OPTIONAL"], safe="/,* ")
        token_file = os.environ.get("CONCLAVE_CLIENT_TOKEN_FILE")
        if token_file:  # The kubelet rotates the token, so read it for each request.
            headers["Authorization"] = "Bearer " + _read_token(token_file)
        with closing(self._new_connection()) as connection:
            connection.connect()
            connection.sock.settimeout(wait + 10)
            if state not in ("leaving", _NO_REPORT):
                self._socket = connection.sock  # Set this before the check, so that stop can't miss the request.
                if self._stopping.is_set():
                    raise OSError("the reader has stopped")
            connection.request("GET", f"{self._url.path}?{self._url.query}", headers=headers)
            with connection.getresponse() as response:
                body = response.read(MAX_BYTES + 1)
        if len(body) > MAX_BYTES or response.length:  # length counts the bytes that are still missing.
            raise OSError("the response is incomplete, or longer than 16 MiB")
        return response.status, response.headers, body

    def _new_connection(self) -> http.client.HTTPConnection:
        """Return a new connection, so that the Service can pick another member and a rotated CA takes effect."""
        if self._url.scheme == "http":
            return http.client.HTTPConnection(self._url.netloc, timeout=5)
        context = ssl.create_default_context(cafile=os.environ.get("CONCLAVE_CA") or None)
        # Verify as curl does: trust an intermediate CA without its root, and a CA without the keyUsage extension.
        context.verify_flags |= _VERIFY_PARTIAL_CHAIN
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return http.client.HTTPSConnection(self._url.netloc, timeout=5, context=context)


def _warn_of_fork() -> None:
    """Warn once, because a child that calls no method of the reader keeps its old values without notice."""
    if _unforked_readers:
        _unforked_readers.clear()
        log.warning(_FORKED_AFTER_START)


if hasattr(os, "register_at_fork"):  # Windows has no fork.
    os.register_at_fork(after_in_parent=_warn_of_fork, after_in_child=_unforked_readers.clear)


def _running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


async def _error_of(work: Awaitable[object]) -> BaseException | None:
    """Await work, and return its error. Raising a SystemExit would end the event loop."""
    try:
        await work
    except BaseException as error:
        return error
    return None


def _read_token(path: str) -> str:
    token = Path(path).read_text(encoding="utf-8-sig", errors="replace").strip().split("\n")[0].strip()
    if not re.fullmatch(r"[!-~]{1,8192}", token):  # The error of http.client would quote the token.
        raise OSError(f'{path} must start with a token of ASCII characters, without spaces or "Bearer"')
    return token


def _print_pool_size(config: Any) -> None:
    pool_size = config.get("pool-size")
    if type(pool_size) is not int or pool_size < 1:
        raise ValueError("pool-size must be a positive integer")
    print(f"pool size is {pool_size}", flush=True)


if __name__ == "__main__":  # A demonstration, which an import doesn't run.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    demo = ConfigReader("pay", "live", "", _print_pool_size, query="prefix=app/")
    with suppress(KeyboardInterrupt):
        demo.start()
        while True:
            time.sleep(1)
    demo.stop()
