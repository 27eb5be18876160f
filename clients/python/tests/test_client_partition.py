"""What a view keeps after its own cut. ``test/client-cases/client-partition.test.ts`` explains the cases, and runs them too."""

import json
import pathlib
import unittest
from typing import Any
from unittest import mock

import support  # noqa: F401
from support.records import record

from chora_manifest_client.keep_times import KeepTimes
from chora_manifest_client.service_view import ServiceView
from chora_manifest_client.watch_events import WatchEvent

CASES = pathlib.Path(__file__).parents[3] / "test/client-cases/client-partition-cases.json"
TTL = {"heartbeat_interval": 10, "unhealthy_after": 30, "remove_after": 60}


def events_of(step: dict[str, Any], revision: int) -> list[WatchEvent]:
    def event(type: Any, given: dict[str, Any]) -> WatchEvent:
        whole: Any = {**record("web", "one", ttl=TTL), **given}
        return WatchEvent(type=type, revision=revision, record=whole)

    if "event" in step:
        return [event(*step["event"])]
    if "state" not in step:
        return [WatchEvent(type="progress", revision=revision, record=None)]
    return [*(event("current", given) for given in step["state"]), WatchEvent(type="synced", revision=revision, record=None)]


class ClientPartitionCases(unittest.TestCase):
    def test_a_view_keeps_the_same_instances_as_the_typescript_client(self) -> None:
        for case in json.loads(CASES.read_text()):
            with self.subTest(case["title"]):
                self.run_case(case)

    def run_case(self, case: dict[str, Any]) -> None:
        calls = mock.Mock()
        view = ServiceView(calls, (), ["web"], keep=KeepTimes(outage=case.get("keep", 3600)))
        before = case.get("before", {})
        steps: list[dict[str, Any]] = [{"at": 0, "state": [before], "shows": [before]}, *case["steps"]]
        for revision, step in enumerate(steps, 1):
            calls.environment.monotonic.return_value = step["at"]
            if "cutSince" in step:
                view._cut.note_failure(step["cutSince"])
            for event in events_of(step, revision):
                view._take(event, frozenset(["web"]))
            names = [name for fields in step["shows"] for name in fields]
            shown = [{name: each.get(name) for name in names} for each in view.get("web")]
            self.assertEqual(shown, step["shows"], f"at {step['at']} s")
