"""A view that gets groups has the same records as one that gets single events."""

import json
import threading
import unittest
from typing import Any

import support  # noqa: F401
from patience import PATIENCE_SECONDS
from support.events import marker
from support.scripted_server import ScriptedServer, Stream

from chora_manifest_client import ManifestClient
from chora_manifest_client.service_view import ServiceView


def event(kind: str, revision: int, data: dict[str, Any]) -> str:
    return f"id: {revision}\nevent: {kind}\ndata: {json.dumps(data)}\n\n"


def record(id: str, revision: int, **fields: str) -> dict[str, Any]:
    time = f"2026-01-01T12:00:00.00{revision}Z"
    return {"name": "s", "id": id, "metadata": {"of": id}, "revision": revision, "last_heartbeat": time, **fields}


A = event("current", 0, record("a", 1, status="unknown", presumed="up"))
B = event("current", 0, record("b", 2, status="unhealthy"))
SINGLES = [event("status", 3, record("a", 3, status="up")), event("status", 4, record("b", 4, status="up"))]
LISTS = {"ids": ["a", "b"], "revisions": [3, 4], "last_heartbeats_ms": [1767268800003, 1767268800004]}
GROUP = event("statuses", 4, {"name": "s", "status": "up", **LISTS})


class Groups(unittest.TestCase):
    def follow(self, *streams: Stream) -> tuple[Any, list[str]]:
        server = ScriptedServer(*streams)
        self.addCleanup(server.stop)
        self.addCleanup(lambda: [each.end() for each in streams])
        client = ManifestClient(server.url)
        self.addCleanup(client.close)
        has_both = threading.Event()

        def look() -> None:
            if len(view.get("s")) == 2:
                has_both.set()

        view = ServiceView(client._calls, (("status", "up"),), ["s"], on_change=look)
        self.addCleanup(view.close)
        view.start()
        self.assertTrue(has_both.wait(PATIENCE_SECONDS))
        return view.get("s"), [each.path.partition("?")[2] for each in server.received]

    def setUp(self) -> None:
        self.expected, _ = self.follow(Stream(A, B, marker("synced", 2), *SINGLES))

    def test_completes_records_that_the_view_had_hidden(self) -> None:
        found = self.follow(Stream(A, B, marker("synced", 2), GROUP))
        self.assertEqual(found, (self.expected, ["service=s&grouped=true&initial=true"]))

    def test_resumes_without_groups_at_an_unknown_instance(self) -> None:
        records, asked = self.follow(Stream(A, marker("synced", 2), GROUP), Stream(SINGLES[1]))
        self.assertEqual((records, asked[1:]), (self.expected, ["service=s&from=3"]))
