"""``test/client-cases/reports.test.ts`` explains the shared cases, and runs them too."""

import json
import unittest
from types import SimpleNamespace
from typing import Any
from unittest import mock

import support
from support.forking import in_forked_child

from chora_manifest_client import ManifestError, ValidationError
from chora_manifest_client.by_name.balancer import Balancer, Settings
from chora_manifest_client.by_name.call import Call
from chora_manifest_client.by_name.called_services import CalledServices
from chora_manifest_client.by_name.reporter import Reporter
from chora_manifest_client.environment import Environment
from chora_manifest_client.testing import TestRegistry

CASES = json.loads((support.PROJECT / "../../test/client-cases/report-cases.json").read_text(encoding="utf-8"))


def line_of(counts: Any) -> str:
    parts = {"name": "{name}/{id} {failures}/{calls}", "failure": "{failure}", "unsent": "{unsent} without {shortage}"}
    if (counts["first_attempts"], counts["first_failures"]) != (counts["calls"], counts["failures"]):
        parts["first_attempts"] = "first {first_failures}/{first_attempts}"
    parts["mixed_failures"] = "mixed"
    return " ".join(text.format_map(counts) for field, text in parts.items() if field in counts)


class Scene:
    def __init__(self, is_nameless: bool) -> None:
        self.now, self.error = 0.0, ""
        self.timers: list[Any] = []
        self.reports: list[list[str]] = []
        self.ages: list[Any] = []
        self.records: dict[str, Any] = {}
        reporter = Reporter(
            lambda: self.now,
            lambda seconds, task: self.timers.append((self.now + seconds, task)),
            lambda: None if is_nameless else {"name": "shop", "id": "s"},
            self.send,
        )
        settings = Settings("REST", None, lambda: self.now, lambda: 0, reporter)
        self.balancers = {name: Balancer(name, settings) for name in ("billing", "mail")}

    def send(self, report: Any) -> None:
        self.reports.append([line_of(each) for each in report["instances"]])
        self.ages = [each.get("first_failure_age_ms") for each in report["instances"]]
        if self.error:
            raise ManifestError(self.error, "Refused.", retryable=self.error == "service_unavailable")

    def listed(self, key: str, change: Any) -> Balancer:
        name, own = key.split("/")
        usual = {"name": name, "id": own, "status": "up", "lease_id": 1, "interfaces": {"REST": f"http://{own}"}}
        self.records[key] = {**self.records.get(key, usual), **change}
        target: Any = SimpleNamespace(record=self.records[key])
        self.balancers[name].update(tuple(each for each in self.records.values() if each["name"] == name))
        self.balancers[name].issued(key, target)
        return self.balancers[name]


class Rules(unittest.TestCase):
    def test_shared_cases(self) -> None:
        for case in CASES:
            with self.subTest(case["title"]):
                scene = Scene(case.get("nameless", False))
                for step in case["steps"]:
                    self.play(scene, step)

    def play(self, scene: Scene, step: Any) -> None:
        scene.error, scene.reports = step.get("error", ""), []
        for key, change in step.get("change", {}).items():
            scene.listed(key, change)
        for key, count, outcome in step.get("attempts", ()):
            for _ in range(count):
                Call(scene.listed(key, {}), "GET", "/", "", False, key).end(outcome)
        for key, count, outcomes in step.get("calls", ()):
            for _ in range(count):
                call = Call(scene.listed(key, {}), "GET", "/", "", False, key)
                self.assertEqual([call.repeats_after(each) for each in outcomes].index(False), len(outcomes) - 1)
        if "timers" in step:
            self.assertEqual(len(scene.timers), step["timers"], step)
        scene.now += step.get("wait_ms", 10_000) / 1_000
        while scene.timers and scene.timers[0][0] <= scene.now:
            scene.timers.pop(0)[1]()
        self.assertEqual(scene.reports, [step["report"]] if "report" in step else [], step)
        if "ages_ms" in step:
            self.assertEqual(scene.ages, step["ages_ms"], step)


class WithClient(unittest.TestCase):
    def setUp(self) -> None:
        registry = TestRegistry()
        self.addCleanup(registry.stop)
        self.client = registry.client(environment="staging")
        self.client.register("billing", "1.0.0", {"REST": "http://a"}, {"environment": "staging"}, permanent=True)

    def reports(self, *options: Any) -> list[Any]:
        """Fails one call with each value of ``report_as``, and returns the reports that the registry has accepted."""
        callers = [CalledServices(self.client, "REST", None, None, each) for each in options]
        calls = [caller.begin("http", "billing", "/", "", "GET", {}) for caller in callers]
        tasks: list[Any] = []
        accepted: list[Any] = []
        send = self.client._calls.call

        def call(request: Any, *others: Any) -> Any:
            response = send(request, *others)
            if request.path == "/v1/call-reports":
                accepted.append(json.loads(request.body))
            return response

        environment = Environment(sleep=lambda _: None, in_background=tasks.append)
        with mock.patch.multiple(self.client._calls, environment=environment, call=call):
            for each in calls:
                each.end(503)
            for task in tasks:
                task()
        return accepted

    def test_adapters_share_one_report_in_the_name_of_the_registered_instance(self) -> None:
        self.assertEqual(self.reports(None), [])
        self.client.register("shop", "1.0.0", {"CLI": "shop"}, {"environment": "staging"}, instance_id="s")
        [report] = self.reports(None, None, False)
        self.assertEqual(report["caller"], {"name": "shop", "id": "s", "environment": "staging"})
        self.assertEqual([(each["failures"], each["failure"]) for each in report["instances"]], [(2, "503")])

    def test_a_named_caller_has_another_id_after_a_fork(self) -> None:
        caller = self.reports("portal")[0]["caller"]
        self.assertEqual((caller["name"], caller["environment"]), ("portal", "staging"))
        self.assertEqual(in_forked_child(lambda: self.assertNotEqual(self.reports("portal")[0]["caller"], caller)), 0)

    def test_a_bad_name_is_refused(self) -> None:
        for bad in (True, "", "My Shop"):
            self.assertRaisesRegex(ValidationError, "report_as must be", self.reports, bad)
