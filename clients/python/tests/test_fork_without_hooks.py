"""uWSGI forks in C, so Python's fork hooks do not run. Each test is a program, because the registry's threads must not fork."""

import os
import subprocess
import sys
import textwrap
import unittest

from patience import PATIENCE_SECONDS
from support import PROJECT
from support.fake_registry import FakeRegistry

PRELUDE = """
import asyncio, ctypes, os, signal, sys, threading, time
from chora_manifest_client import CachedRegistry, ManifestClient

# Otherwise a thread can ask for the interpreter's lock just before the fork, and the child waits for that thread forever.
sys.setswitchinterval(1000)
client = ManifestClient(sys.argv[1], discover=False, timeout=60)

def until(condition):
    while not condition():
        time.sleep(0.01)

def others_sleep():
    def switches():
        tasks = [task for task in os.listdir("/proc/self/task") if int(task) != os.getpid()]
        return [line for task in tasks for line in open(f"/proc/self/task/{task}/status") if "State" in line or "ctxt" in line]
    before = switches()
    time.sleep(0.01)
    return before == switches() and all("sleeping" in line for line in before if "State" in line)

def register(id):
    client.register("s", "1.0.0", {"CLI": "s"}, instance_id=id)

def in_child(run):
    until(others_sleep)
    if ctypes.PyDLL(None).fork() == 0:
        signal.alarm(60)
        run()
        sys.exit()
    assert os.wait()[1] == 0, "the child failed or hung"
"""


@unittest.skipUnless(sys.platform == "linux", "needs fork and /proc")
class ForkWithoutHooks(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = FakeRegistry(heartbeat_interval=10)
        self.addCleanup(self.registry.stop)
        self.registry.list_instance("s", "s-1")

    def run_program(self, text: str) -> None:
        command = [sys.executable, "-c", PRELUDE + textwrap.dedent(text), self.registry.url]
        environment = {**os.environ, "PYTHONPATH": str(PROJECT / "src")}
        result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_the_child_opens_a_connection_and_the_parent_keeps_its_own(self) -> None:
        self.run_program("""
            client.get_service("s")
            in_child(lambda: [client.get_service("s"), client.get_service("s")])
            client.get_service("s")
        """)
        self.assertEqual([each.connection for each in self.registry.server.received], [0, 1, 1, 0])

    def test_the_cache_of_the_child_has_its_own_watch(self) -> None:
        self.run_program("""
            cache = CachedRegistry(client, cache_ttl=600)
            cache.get_service("s")
            until(lambda: cache.age("s") == 0)
            def child():
                cache.get_service("s")
                until(lambda: cache.age("s") == 0)
            in_child(child)
        """)
        self.assertEqual(len(self.registry.watches), 2)

    def test_a_child_that_reads_or_closes_a_watch_does_not_disturb_that_of_the_parent(self) -> None:
        self.run_program("""
            def read():
                assert next(watch).id == "s-2"
            with client.watch() as watch:
                in_child(watch.close)
                register("s-2")
                in_child(read)
                read()
        """)
        self.assertEqual(len(self.registry.watches), 2)

    def test_async_calls_and_the_exit_of_the_child_do_not_wait_for_threads_of_the_parent(self) -> None:
        self.run_program("""
            def look_up():
                assert asyncio.run(client.get_service_async("s"))["id"] == "s-1"
            look_up()
            in_child(look_up)
        """)
        self.assertEqual(len(self.registry.requests), 2)

    def test_the_child_does_not_wait_for_a_lock_that_a_thread_of_the_parent_held(self) -> None:
        self.run_program("""
            held = threading.Event()
            def hold():
                with client._leases.turn("s", "s-2"), client._leases._lock:
                    held.set()
                    threading.Event().wait()
            threading.Thread(target=hold, daemon=True).start()
            held.wait()
            in_child(lambda: register("s-2"))
        """)
        self.assertIn(("s", "s-2"), self.registry.listed)


if __name__ == "__main__":
    unittest.main()
