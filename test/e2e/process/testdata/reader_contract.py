"""Tests of examples/reader.py. TestExamplePythonContract runs them against a member whose pool size is 1."""

import asyncio
import ctypes
import json
import os
import sys
import time
import traceback
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable
from urllib.request import ProxyHandler, build_opener

from reader import ConfigReader

TIMEOUT = 60


def start(name: str, apply: Callable[[Any], object]) -> ConfigReader:
    reader = ConfigReader("pay", "live", "app.yaml", apply, name=name)
    reader.start()
    return reader


def await_state(name: str, want: str) -> None:
    """Wait until the leader lists a reader in a state."""
    deadline = time.monotonic() + TIMEOUT
    while time.monotonic() < deadline:
        with build_opener(ProxyHandler({})).open(os.environ["CONCLAVE_ENDPOINT"] + "/v1/readers/pay") as response:
            states = {row["name"]: row["state"] for row in json.load(response)["readers"]}
        if states.get(name) == want:
            return
        time.sleep(0.1)
    raise AssertionError(f"the readers are {states}, want {name} {want}")


async def exit_later(config: Any) -> None:
    await asyncio.sleep(0.01)
    sys.exit("bad value")


class Fork(unittest.TestCase):
    def test_fork_in_python(self) -> None:
        with self.assertLogs("conclave") as logs:
            self.check_fork("python", os.fork)
        self.assertIn("only in each worker", logs.output[0])

    def test_fork_in_c(self) -> None:
        self.check_fork("c", ctypes.PyDLL(None).fork)

    def check_fork(self, name: str, fork: Callable[[], int]) -> None:
        reader = start(name, lambda config: None)
        await_state(name, "accepted")
        child = fork()
        if child == 0:
            try:
                self.check_child(name, reader)
            except BaseException:
                traceback.print_exc()
                os._exit(1)
            os._exit(0)
        _, status = os.waitpid(child, 0)
        self.assertEqual(status, 0)
        await_state(f"{name}-{child}", "leaving")
        await_state(name, "accepted")
        reader.stop()

    def check_child(self, name: str, reader: ConfigReader) -> None:
        with self.assertLogs("conclave") as logs:
            self.assertFalse(reader.wait_ready(0))
            self.assertFalse(reader.wait_ready(0.01))
        self.assertEqual(len(logs.output), 1)
        self.assertIn("forked", logs.output[0])
        reader.stop()
        with self.assertLogs("conclave") as logs:
            reader.start()
        self.assertIn("only in each worker", logs.output[0])
        self.assertTrue(reader.wait_ready(TIMEOUT))
        await_state(f"{name}-{os.getpid()}", "accepted")
        reader.stop()


class WithoutLoop(unittest.TestCase):
    def test_async_apply_is_refused(self) -> None:
        with self.assertRaisesRegex(TypeError, "running event loop"):
            start("refused", exit_later)

    def test_returned_coroutine_is_rejected(self) -> None:
        reader = start("coroutine", lambda config: asyncio.sleep(0))
        await_state("coroutine", "rejected")
        reader.stop()

    def test_closed_loop_is_logged(self) -> None:
        async def start_in_loop() -> ConfigReader:
            return start("closed", exit_later)

        with self.assertLogs("conclave") as logs:
            reader = asyncio.run(start_in_loop())
            deadline = time.monotonic() + TIMEOUT
            while "has ended" not in str(logs.output):
                self.assertLess(time.monotonic(), deadline, logs.output)
                time.sleep(0.1)
        reader.stop()

    def test_returned_future_is_awaited(self) -> None:
        with ThreadPoolExecutor() as pool:
            reader = start("future", lambda config: pool.submit(int, "bad value"))
            await_state("future", "rejected")
            reader.stop()


class WithLoop(unittest.IsolatedAsyncioTestCase):
    async def test_apply_runs_in_the_loop(self) -> None:
        calls = []

        async def apply(config: Any) -> None:
            await asyncio.sleep(0.01)
            calls.append((config, asyncio.get_running_loop()))

        reader = start("async", apply)
        with self.assertRaisesRegex(RuntimeError, "to_thread"):
            reader.wait_ready(1)
        self.assertTrue(await asyncio.to_thread(reader.wait_ready, TIMEOUT))
        self.assertEqual(calls, [({"pool-size": 1}, asyncio.get_running_loop())])
        reader.stop()
        await_state("async", "leaving")

    async def test_exit_in_a_returned_coroutine_rejects(self) -> None:
        reader = start("wrapped", lambda config: exit_later(config))
        await asyncio.to_thread(await_state, "wrapped", "rejected")
        await asyncio.to_thread(reader.stop)


unittest.main()
