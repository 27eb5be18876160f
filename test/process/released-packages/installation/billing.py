"""Does the same as billing.mjs, with the client that PYTHONPATH finds."""

import itertools
import json
import os
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import httpx

from chora_manifest_client import ManifestClient
from chora_manifest_client.for_httpx import ServiceTransport

PROGRAM, ENVIRONMENT = os.environ["PROGRAM"], os.environ["PROGRAM_ENVIRONMENT"]
journal = os.open(os.environ["JOURNAL"], os.O_WRONLY | os.O_APPEND)
client = ManifestClient(timeout=30)
http = httpx.Client(transport=ServiceTransport(client), timeout=30)
stopped = threading.Event()


def note(**entry: Any) -> None:
    os.write(journal, f"{json.dumps({'program': PROGRAM, **entry})}\n".encode())


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        call_id = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        if call_id:
            note(type="received", id=call_id)
        self.send_response_only(503 if call_id.endswith("7") else 200)
        self.end_headers()
        self.wfile.write(ENVIRONMENT.encode())

    def do_POST(self) -> None:
        self.do_GET()


def hold(lock: str, token: int, wait: Callable[[], object]) -> None:
    note(type="acquired", lock=lock, token=token)
    wait()
    note(type="released", lock=lock, token=token)


def look_up(name: str) -> Callable[[str], list[str]]:
    return lambda _: [client.get_service(name)["metadata"].get("environment", "production")]


def register(instance_id: str) -> None:
    metadata = {"environment": ENVIRONMENT}
    client.register("written", "1.0.0", {"CLI": "written"}, metadata, instance_id=instance_id, permanent=True)


def take_lock(_: str) -> None:
    with client.lock("job", environment=ENVIRONMENT) as lock:
        hold(f"job in {ENVIRONMENT}", lock.fencing_token, lambda: time.sleep(1.5))


def repeat(action: str, act: Callable[[str], list[str] | None]) -> None:
    for count in itertools.count():
        action_id, from_ms = f"{PROGRAM}-{count}", time.time() * 1000
        try:
            outcome: dict[str, Any] = {"type": "done", "reached": act(action_id) or []}
        except Exception as error:
            outcome = {"type": "failed", "error": repr(error)}
        note(action=action, id=action_id, fromMs=from_ms, toMs=time.time() * 1000, **outcome)
        if stopped.wait(2):
            return


actions = {
    "get": lambda _: [http.get("http://billing/").text],
    "post": lambda call_id: [http.post("http://billing/", content=call_id).text],
    **{name: look_up(name) for name in ["pg", "mail", "search"]},
    "register": register,
    "lock": take_lock,
}
for each in actions.items():
    threading.Thread(target=repeat, args=each).start()

try:
    client.serve(
        "billing",
        "1.0.0",
        ThreadingHTTPServer(("", 0), Handler),
        instance_id=PROGRAM,
        ttl=json.loads(os.environ["TTL"]),
        candidate=True,
        lead=lambda term: hold(f"leader in {ENVIRONMENT}", term.fencing_token, term.wait_lost),
    )
finally:
    stopped.set()
