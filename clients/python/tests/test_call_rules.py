"""``test/client-cases/calls.test.ts`` runs the same cases, so that both clients call by the same rules."""

import asyncio
import contextlib
import gc
import json
import random
import threading
import unittest
import weakref
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock
from urllib.parse import urlsplit

import support
from patience import PATIENCE_SECONDS
from support.forking import in_forked_child
from support.healthy_traffic import Simulation

from chora_manifest_client import CachedRegistry, ManifestClient, ServiceNotFoundError, UnavailableError, ValidationError
from chora_manifest_client.by_name.balancer import Balancer, Settings
from chora_manifest_client.by_name.call import Call
from chora_manifest_client.by_name.called_services import CalledServices
from chora_manifest_client.by_name.circuit_breaker import CircuitBreaker
from chora_manifest_client.by_name.outcomes import Outcome
from chora_manifest_client.by_name.paths import resolve_dots
from chora_manifest_client.by_name.target import Target
from chora_manifest_client.testing import TestRegistry

CASES = json.loads((support.PROJECT / "../../test/client-cases/call-cases.json").read_text(encoding="utf-8"))
HEALTHY = json.loads((support.PROJECT / "../../test/client-cases/healthy-cases.json").read_text(encoding="utf-8"))
STATUSES = {"/bad": 500, "/busy": 503, "/user/": 429}
OUTCOMES: dict[str, Outcome] = dict(refuses="connection", breaks="reset", closes_idle="reset", bad_certificate="certificate")


def record_of(given: Any) -> Any:
    usual = {"name": "billing", "status": "up", "lease_id": 1, "metadata": {}}
    return {**usual, "interfaces": {"REST": f"http://{given['id']}"}, **given}


class Scene:
    def __init__(self, instances: Any, zone: str | None = None, seed: int = 0) -> None:
        self.now_ms = 0
        self.balancer = Balancer("billing", Settings("REST", zone, lambda: self.now_ms / 1_000, random.Random(seed).random))
        self.records: Any = tuple(map(record_of, instances))
        self.behaviours: dict[str, Any] = {}
        self.hanging: list[Call] = []
        self.marks: dict[str, str] = {}
        self.calls = 0

    def tripped(self) -> list[str]:
        return [key for key, target in self.balancer.targets.items() if target.breaker.is_tripped]

    def begin(self, step: Any, path: str = "/") -> Call:
        self.balancer.update(self.records)
        address = f"http://{step['at']}" if "at" in step else None
        call = Call(self.balancer, step.get("method", "GET"), path, "", step.get("key"), step.get("session"), address)
        call.is_final = step.get("stream") == "read"
        return call

    def begin_after_redirects(self, step: Any, path: str) -> Call:
        call = self.begin(step, path)
        for _ in range(step.get("redirects", 0)):
            self.attempts.append(call.target.host)
            assert not call.repeats_after(307, {"location": "/"})
            call = self.begin({**step, "at": call.target.host}, path)
        return call

    def play(self, step: Any) -> None:
        self.attempts: list[str] = []
        self.failed, self.found = 0, step.get("found")
        self.location = step.get("location")
        self.ends: set[Outcome] = set()
        self.behaviours.update(step.get("behave", {}))
        self.marks.update(step.get("serves", {}))
        changes = [(each, step.get("change", {}).get(each["id"], {})) for each in self.records]
        self.records = tuple({**each, **change} for each, change in changes if change is not None)
        self.now_ms += step.get("wait_ms", 0)
        if step.get("time_out"):
            repeated = [call for call in self.hanging if call.repeats_after("timeout")]
            self.failed, self.hanging = len(self.hanging) - len(repeated), []
            for call in repeated:
                self.attempt(call, None)
        for _ in range(step.get("calls", 0)):
            paths = step.get("paths", ["/"])
            path = paths[self.calls % len(paths)].replace("*", str(self.calls))
            self.calls += 1
            try:
                self.attempt(self.begin_after_redirects(step, path), step.get("issue"))
            except ServiceNotFoundError:
                self.failed += 1

    def attempt(self, call: Call, session: str | None) -> None:
        host, mark = call.target.host, call.target.mark
        self.attempts.append(host)
        behaviour: Any = STATUSES.get(call.path.rstrip("0123456789")) or self.behaviours.get(host, 200)
        if behaviour == "hangs":
            self.hanging.append(call)
            return
        if behaviour == "closes_idle":
            self.behaviours[host] = 200
        outcome: Outcome = "misdirected" if mark and mark != self.marks.get(host, mark) else OUTCOMES.get(behaviour, behaviour)
        if call.repeats_after(outcome, {"mcp-session-id": session or "", "location": self.location}) or self.resumes(call):
            self.attempt(call, session)
            return
        self.ends.add(outcome)
        self.failed += outcome != 200

    def resumes(self, call: Call) -> bool:
        if not call.may_resume or not self.found:
            return False
        self.records = tuple(record_of({"id": key}) for key in self.found)
        self.balancer.update(self.records)
        return call.resumes()


def target_at(address: str) -> Target:
    return Scene([{"id": "a", "interfaces": {"REST": address}}]).begin({}).target


class Rules(unittest.TestCase):
    def test_shared_cases(self) -> None:
        for case in CASES["cases"]:
            with self.subTest(case["title"]):
                for seed in range(10):
                    scene = Scene(case["instances"], case.get("zone"), seed)
                    for step in case["steps"]:
                        scene.play(step)
                        self.check(scene, step)

    def check(self, scene: Scene, step: Any) -> None:
        if "ends" in step:
            self.assertEqual(list(scene.ends), step["ends"], step)
        if "tripped" in step:
            self.assertEqual(scene.tripped(), step["tripped"], step)
        counts = [(scene.attempts.count(key), count) for key, count in step.get("attempts", {}).items()]
        for actual, count in [(scene.failed, step.get("failed", 0)), (len(scene.attempts), step.get("total")), *counts]:
            if count is not None:
                self.assertIn(actual, [count] if isinstance(count, int) else range(count[0], count[1] + 1), step)

    def test_a_call_looks_at_no_more_instances_in_a_larger_service(self) -> None:
        def looks_among(size: int) -> int:
            scene = Scene([{"id": f"i{at}"} for at in range(size)])
            scene.play({"behave": {f"i{at}": 500 for at in range(size // 2)}, "paths": ["/*"], "calls": 4 * size})
            self.assertEqual(len(scene.tripped()), size // 2)
            looks: list[None] = []
            is_available = CircuitBreaker.is_available

            def counted(breaker: CircuitBreaker) -> bool:
                looks.append(None)
                return is_available(breaker)

            with mock.patch.object(CircuitBreaker, "is_available", counted):
                scene.play({"calls": 1_000})
            return len(looks)

        self.assertLess(looks_among(1_000), 1.5 * looks_among(100))

    def test_a_healthy_service_loses_at_most_one_percent_more_calls_than_with_round_robin(self) -> None:
        for case in HEALTHY:
            with self.subTest(case["title"]):
                self.assertAlmostEqual(Simulation(case, by_name=False).failed_share(), case["in_turn"], 3)
                self.assertLessEqual(Simulation(case, by_name=True).failed_share(), case["in_turn"] + 0.01)

    def test_shared_urls(self) -> None:
        for case in CASES["urls"]:
            self.assertEqual(target_at(case["address"]).url(case["path"], case["query"]), case["url"])

    def test_dots_are_resolved_within_the_path(self) -> None:
        for path, resolved in {
            "/a/%2e%2E/.%2e/b": "/b",
            "/a/b/..": "/a/",
            "/a/%2e": "/a/",
            "/..": "/",
            "/..\\b": "/..%5Cb",
            "/.well-known//a%2Fb/...": "/.well-known//a%2Fb/...",
        }.items():
            self.assertEqual(resolve_dots(path), resolved)


class Lookups(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = TestRegistry()
        self.addCleanup(self.registry.stop)
        self.client = self.registry.client()
        for key in ("a1", "b1", "a2", "b2"):
            self.client.register("billing", f"{key[1]}.0.0", {"REST": f"http://{key}"}, instance_id=key)
        self.services = CalledServices(self.client, "REST", None, {"billing": {"version": "^2"}})

    def begin(self, _: object = None) -> Call:
        return self.services.begin("http", "billing", "/", "", "GET", {})

    def call(self, url: str) -> Call:
        parts = urlsplit(url)
        return self.services.begin(parts.scheme, parts.netloc, parts.path, parts.query, "GET", {})

    def add(self, name: str, address: str) -> Call:
        self.client.register(name, "1.0.0", {"REST": address}, instance_id=name)
        return self.call(f"http://{name}/")

    def test_only_a_location_below_a_known_address_gets_the_name(self) -> None:
        target = self.add("shop", "https://h/api?t=1").target
        self.add("mail", "https://m")
        for location, named in {
            "y?t=1&a=2#f": "http://shop/y?a=2#f",
            "https://h:443/api": "http://shop/",
            "https://own.example/api/y": "http://shop/y",
            "https://m/y": "http://mail/y",
            "http://mail/y": "http://mail/y",
            "/api/": "https://h/api/",
            "/api/%2e%2e/y": "https://h/api/%2e%2e/y",
            "/apiary": "https://h/apiary",
            "//other/api/y": "https://other/api/y",
            "http://[": "http://[",
        }.items():
            self.assertEqual(self.services.named_location(target, "own.example", "https://h/api/x?t=1", 302, location), named)

    def test_a_redirect_binds_only_the_call_that_follows_it_and_repetitions_of_a_get(self) -> None:
        redirected = self.begin()
        redirected.end(303)
        target = redirected.target

        def reached(status: int, location: str, *methods: str) -> list[bool]:
            self.services.named_location(target, "billing", f"{target.address}/", status, location)
            calls = [self.services.begin("http", "billing", "/a%20b", "", method, {}) for method in methods]
            for call in calls:
                call.end(200)
            return [call.target.address == target.address for call in calls]

        self.assertEqual(reached(303, "/a b", *["GET"] * 4), [True] * 4)
        first, *others = reached(307, "/a b", *["POST"] * 3)
        self.assertEqual((first, sorted(others)), (True, [False, True]))
        for status, location, method in ((302, "/a b", "POST"), (303, "/c", "GET"), (303, "http://billing/a b", "GET")):
            self.assertCountEqual(reached(status, location, method, method), [False, True])

    def redirect(self, target: Target, location: str, status: int = 303) -> str:
        return self.services.named_location(target, target.host, f"{target.address}/", status, location)

    def reached(self, url: str, *outcomes: Outcome) -> list[str]:
        """Makes a call for each outcome, and returns the addresses of their first attempts."""
        addresses = []
        for outcome in outcomes:
            call = self.call(url)
            addresses.append(call.target.address)
            call.end(outcome)
        return addresses

    def test_the_repetitions_of_a_redirect_skip_their_instance_only_during_its_pause(self) -> None:
        target = self.begin().target
        url = self.redirect(target, "/job")
        self.assertEqual(self.reached(url, 200, 503, 503, 503), [target.address] * 4)
        with mock.patch.object(target.breaker, "is_paused", return_value=True):
            self.assertNotIn(target.address, self.reached(url, 200))
        target.breaker.reset()
        self.assertEqual(self.reached(url, 200, 200), [target.address] * 2)

    def test_a_redirect_and_a_link_stay_with_a_drained_instance(self) -> None:
        target = self.begin().target
        with mock.patch.object(target, "record", dict(target.record, draining=True)):
            for url in (self.redirect(target, "/jobs/7", 303), f"{target.address}/jobs/8"):
                self.assertEqual(self.reached(url, 200, 200), [target.address] * 2)

    def test_the_location_of_an_accepted_request_changes_only_if_it_has_the_base_path(self) -> None:
        plain, below = self.begin().target, self.add("shop", "http://h:1/api").target
        for target, location in ((plain, "/jobs/7"), (plain, f"{plain.address}/jobs/7"), (below, "jobs/7"), (below, "/other")):
            self.assertEqual(self.redirect(target, location, 202), location)
        self.assertEqual(self.redirect(below, "/api/jobs/7", 202), "http://shop/jobs/7")

    def test_an_instance_outside_the_filter_gets_only_its_own_links_and_a_refused_call_stays_within_the_filter(self) -> None:
        self.client.register("billing", "1.0.0", {"REST": "http://h:1"}, instance_id="old")
        self.assertEqual(self.reached("http://h:1/x", 200, 200), ["http://h:1"] * 2)
        self.assertEqual(set(self.reached("http://billing/x", *[200] * 6)), {"http://a2", "http://b2"})
        call = self.call("http://h:1/x")
        self.assertTrue(call.repeats_after("connection"))
        self.assertIn(call.target.address, ("http://a2", "http://b2"))

    def test_only_the_own_service_redirects_to_an_instance_that_has_long_gone(self) -> None:
        cache = CachedRegistry(self.client, cache_ttl=3_600, watch=False)
        self.services = CalledServices(cache, "REST", None, None)
        for at in (1, 2, 3):
            self.client.register("shop", "1.0.0", {"REST": f"http://h.test:{at}"}, instance_id=str(at))
        other, own = self.begin().target, self.call("http://shop/").target
        self.client.deregister("shop", "1")
        cache.clear()
        cache.get_instances("shop")
        self.assertEqual(self.redirect(other, "http://h.test:1/x"), "http://shop/x")
        with mock.patch("chora_manifest_client.by_name.addresses._LATE_SECONDS", -1):
            self.assertEqual(self.redirect(own, "http://h.test:1/x"), "http://shop/x")
            self.assertEqual(self.redirect(other, "http://h.test:2/x"), "http://shop/x")
            location = self.redirect(other, "http://h.test:1/x")
        self.assertRaisesRegex(ServiceNotFoundError, "not the name", self.call, location)

    def test_a_call_does_not_wait_for_the_end_of_a_read_that_hangs(self) -> None:
        began, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)

        def hanging(*_: Any) -> None:
            began.set()
            released.wait(PATIENCE_SECONDS)
            released.set()
            raise UnavailableError("unavailable", "No member has responded.")

        waits: Any = {"shop": self.services.resumes, "mail": lambda call: asyncio.run(self.services.resumes_async(call))}
        for name, resumes in waits.items():
            call = self.add(name, f"http://{name}:1")
            self.assertFalse(call.repeats_after("connection"))
            began.clear()
            with mock.patch.object(self.services._cache, "_requested", hanging):
                with mock.patch("chora_manifest_client.by_name.rereading._WAIT_SECONDS", 0.05):
                    self.assertFalse(resumes(call))
                self.assertTrue(began.wait(PATIENCE_SECONDS))
            self.assertFalse(released.is_set())

    def test_adapters_of_one_client_share_their_watch_and_their_pauses(self) -> None:
        def begin() -> Call:
            return CalledServices(self.client, "REST", None, None).begin("http", "billing", "/", "", "GET", {})

        first = begin()
        first.end("connection")
        gc.collect()
        with mock.patch.object(self.client, "_request_instances", side_effect=AssertionError):
            known = begin().balancer.targets[first.target.record["id"]]
        self.assertTrue(known.breaker.is_tripped)
        self.assertCountEqual([self.begin().target.address for _ in range(2)], ["http://a2", "http://b2"])

    def test_a_client_that_nobody_uses_ends_the_watch_of_its_adapters(self) -> None:
        client = ManifestClient(self.registry.url)
        services = CalledServices(client, "REST", None, None)
        services.begin("http", "billing", "/", "", "GET", {}).end(200)
        cache = weakref.ref(services._cache)
        del client, services
        gc.collect()
        self.assertIsNone(cache())

    def test_a_call_reads_the_instances_again_before_it_fails_but_not_each_time(self) -> None:
        self.services = CalledServices(CachedRegistry(self.client, cache_ttl=3_600, watch=False), "REST", None, None)
        call = self.add("shop", "http://old")
        self.add("shop", "http://new")
        self.assertFalse(call.repeats_after("connection"))
        self.assertTrue(self.services.resumes(call))
        self.assertEqual(call.target.address, "http://new")
        with mock.patch.object(self.client, "_request_instances", wraps=self.client._request_instances) as read:
            for call in [self.call("http://shop/") for _ in range(3)]:
                self.assertFalse(call.repeats_after("connection") or self.services.resumes(call))
        self.assertEqual(read.call_count, 1)

    def test_a_link_belongs_to_the_longest_base_path_and_a_name_comes_first(self) -> None:
        for name, address in {"shop": "http://h:1", "mail": "http://h:1/mail", "odd": "http://shop"}.items():
            self.add(name, address)
        self.begin()
        links = {"http://h:1/x": "shop", "http://H:1/mail/x": "mail", "http://a2/x": "billing", "http://shop/x": "shop"}
        for url, name in links.items():
            call = self.call(url)
            self.assertEqual((call.target.record["name"], call.path), (name, "/x"))

    def test_a_link_is_never_guessed_between_two_services(self) -> None:
        first, _ = self.add("shop", "http://h:1"), self.add("mail", "http://h:1")
        self.assertRaisesRegex(ServiceNotFoundError, "services mail and shop", self.call, "http://h:1/x")
        first.end("misdirected")
        self.assertEqual(self.call("http://h:1/x").target.record["name"], "mail")

    def test_a_caller_without_an_environment_calls_only_production(self) -> None:
        for environment in ("staging", "production"):
            self.client.register("shop", "1.0.0", {"REST": "http://h"}, {"environment": environment}, instance_id=environment)
        self.assertEqual({self.call("http://shop/").target.record["id"] for _ in range(4)}, {"production"})

    def test_the_limits_of_followed_services_fail_no_call(self) -> None:
        names = [f"s{at}" for at in range(12)]
        for name in names:
            self.client.register(name, "1.0.0", {"REST": f"http://{name}:1"})
        with contextlib.ExitStack() as limits:
            for limit in ("by_name.shared._MAX_BALANCERS", "service_view.MAX_SERVICES", "cached_registry.MAX_WATCHES"):
                limits.enter_context(mock.patch(f"chora_manifest_client.{limit}", 2))
            filters: Any = {name: {"version": f"<{at + 2}"} for at, name in enumerate(names[:6])}
            self.services = CalledServices(self.registry.client(), "REST", None, filters)
            with ThreadPoolExecutor(len(names)) as threads:
                calls = list(threads.map(self.call, [f"http://{name}/" for name in names * 2]))
        self.assertEqual([call.target.record["name"] for call in calls if call.repeats_after("reset")], names * 2)

    def test_get_service_rotates_within_each_version(self) -> None:
        sources: Any = (self.client, CachedRegistry(self.client))
        for source in sources:
            chosen = [source.get_service("billing", version=version)["id"] for version in ("^1", "^2", "^1", "^2")]
            self.assertEqual((set(chosen[::2]), set(chosen[1::2])), ({"a1", "b1"}, {"a2", "b2"}))
            self.assertRaisesRegex(ServiceNotFoundError, "with version=3", source.get_service, "billing", version="3")
            self.assertRaisesRegex(ValidationError, "not a known filter", source.get_service, "billing", verison="3")

    def test_a_filtered_read_in_an_environment_does_not_build_its_result_again(self) -> None:
        cache = CachedRegistry(self.registry.client(environment="staging"), watch=False)
        self.assertIs(cache.get_instances("billing", version="^2"), cache.get_instances("billing", version="^2"))

    def test_threads_share_the_turns_and_a_child_forgets_their_open_calls(self) -> None:
        with ThreadPoolExecutor(8) as threads:
            chosen = [call.target.address for call in threads.map(self.begin, range(400))]
        self.assertCountEqual(chosen, ["http://a2", "http://b2"] * 200)
        self.assertEqual(in_forked_child(lambda: self.assertEqual(self.begin().target.breaker.in_flight, 1)), 0)

    def test_filters_without_a_service_are_refused(self) -> None:
        self.assertRaisesRegex(ValidationError, "must map", CalledServices, self.client, "REST", None, {"version": "^2"})
