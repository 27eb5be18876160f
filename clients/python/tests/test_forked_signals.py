"""A forked child treats signals as it would without the client, however the client has installed its handlers."""

import os
import signal
import subprocess
import sys
import unittest

import support
from patience import PATIENCE_SECONDS

from chora_manifest_client import testing

PRELUDE = """
import asyncio, ctypes, multiprocessing, os, signal, sys, threading, time, warnings
from http.server import BaseHTTPRequestHandler, HTTPServer
sys.path.insert(0, sys.argv[1])
from chora_manifest_client import ManifestClient
warnings.simplefilter("ignore", DeprecationWarning)
client = ManifestClient(sys.argv[2])
service = ("s", "1.0.0", {"CLI": "s"})
signal.signal(signal.SIGINT, signal.SIG_DFL)

def compute():
    sum(range(10**13))

def end_of_worker(number, work=compute):
    worker = multiprocessing.get_context("fork").Process(target=work)
    worker.start()
    os.kill(worker.pid, number)
    worker.join(60)
    code = worker.exitcode
    worker.kill()
    return code

def check():
    print(end_of_worker(signal.SIGTERM), end_of_worker(signal.SIGINT), signal.pthread_sigmask(signal.SIG_BLOCK, ()))
"""

PLACES = {
    "two blocks": """
with client.registered(*service, handle_signals=True), client.registered(*service, handle_signals=True):
    check()
""",
    "an asynchronous block": """
async def main():
    async with client.registered_async(*service, handle_signals=True):
        check()
        worker = multiprocessing.get_context("fork").Process(target=lambda: sys.exit(signal.set_wakeup_fd(-1) != -1))
        worker.start()
        worker.join()
        assert worker.exitcode == 0, "the worker writes its signals to the socket of its parent"
asyncio.run(main())
""",
    "a wait": """
def on_progress(_):
    check()
    os.kill(os.getpid(), signal.SIGUSR1)
signal.signal(signal.SIGUSR1, lambda *_: sys.exit())
client.wait_for(["absent"], on_progress=on_progress, handle_signals=True)
""",
    "a thread beside a server inside a block": """
def beside():
    client.wait_for(["served"])
    check()
    os.kill(os.getpid(), signal.SIGTERM)
with client.registered(*service, handle_signals=True):
    threading.Thread(target=beside).start()
    client.serve("served", "1.0.0", HTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler))
""",
}


@unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
class ForkedSignals(unittest.TestCase):
    def output_of(self, program: str) -> str:
        with testing.TestRegistry() as registry:
            arguments = [sys.executable, "-B", "-c", PRELUDE + program, str(support.PROJECT / "src"), registry.url]
            result = subprocess.run(arguments, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout.strip()

    def test_a_signal_right_after_the_fork_ends_a_computing_worker(self) -> None:
        for place, program in PLACES.items():
            with self.subTest(place):
                self.assertEqual(self.output_of(program), f"{-signal.SIGTERM} {-signal.SIGINT} set()")

    def test_a_child_keeps_the_handlers_and_the_blocked_signals_of_the_program(self) -> None:
        program = """
def before(*_): pass
def inside(*_): pass
signal.signal(signal.SIGTERM, before)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
with client.registered(*service, handle_signals=True):
    signal.signal(signal.SIGINT, inside)
    if os.fork() == 0:
        blocked = [each.name for each in signal.pthread_sigmask(signal.SIG_BLOCK, ())]
        print(signal.getsignal(signal.SIGTERM) is before, signal.getsignal(signal.SIGINT) is inside, *blocked)
        sys.exit()
    os.wait()
    print(len(client.get_instances("s")))
"""
        self.assertEqual(self.output_of(program), "True True SIGTERM\n1")

    def test_a_child_that_is_forked_without_hooks_during_a_registration_ends_at_a_signal(self) -> None:
        program = """
from chora_manifest_client.exit_handlers import ExitHandlers
with ExitHandlers(lambda: False, lambda: None, True).while_registering():
    if ctypes.PyDLL(None).fork() == 0:
        signal.raise_signal(signal.SIGTERM)
        os._exit(0)
    print(os.waitstatus_to_exitcode(os.wait()[1]))
"""
        self.assertEqual(self.output_of(program), str(-signal.SIGTERM))

    def test_a_child_deregisters_its_own_instance_at_a_signal(self) -> None:
        program = """
with client.registered(*service, handle_signals=True):
    if os.fork() == 0:
        with client.registered("child", "1.0.0", {"CLI": "c"}, handle_signals=True):
            signal.raise_signal(signal.SIGTERM)
            time.sleep(30)
    print(os.waitstatus_to_exitcode(os.wait()[1]), [each["name"] for each in client.list_services()])
"""
        self.assertEqual(self.output_of(program), f"{-signal.SIGTERM} ['s']")


if __name__ == "__main__":
    unittest.main()
