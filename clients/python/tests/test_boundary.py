"""Lookups, caches, waits and calls by name stay on their side of the boundary between environments."""

import asyncio
import json
import unittest
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from typing import Any
from unittest import mock

from support.events import event_text, marker
from support.fake_registry import FakeRegistry
from support.records import record
from support.scripted_server import Respond, ScriptedServer, Stream

from chora_manifest_client import CachedRegistry, ManifestClient, ManifestError, ServiceRecord
from chora_manifest_client.by_name.called_services import CalledServices
from chora_manifest_client.by_name.witness import reporter_of
from chora_manifest_client.errors import UnavailableError, ValidationError
from chora_manifest_client.service_view import ServiceView
from chora_manifest_client.testing import state
from chora_manifest_client.testing.selection import Filter
from chora_manifest_client.watch_events import GROUPED, WatchEvent

PREVIEW = "pr-12-on-staging"
DAY = 24 * 3_600
ADDRESS = {"REST": "http://10.0.0.1:80"}


def ids_of(records: Iterable[ServiceRecord]) -> list[str]:
    return [each["id"] for each in records]


class WithRegistry(unittest.TestCase):
    def setUp(self) -> None:
        # Neither a regular sign of life nor a new connection may bring the news within the time that a test waits.
        self.enterContext(mock.patch("chora_manifest_client.testing.watches.PROGRESS_SECONDS", 600))
        self.enterContext(mock.patch("chora_manifest_client.event_stream.SILENCE_SECONDS", 600))
        self.registry = FakeRegistry(heartbeat_interval=10)
        self.addCleanup(self.registry.stop)
        self.stack = ExitStack()
        self.addCleanup(self.stack.close)

    def connect(self, environment: str | None = None) -> ManifestClient:
        return self.stack.enter_context(ManifestClient(self.registry.url, retries=0, environment=environment))

    def cache_of(self, client: ManifestClient) -> CachedRegistry:
        """Only the watch of this cache brings news."""
        return self.stack.enter_context(CachedRegistry(client, cache_ttl=3_600))

    def put(self, id: str, environment: str | None = None, status: str = "up", **metadata: Any) -> None:
        place = {"environment": environment} if environment else {}
        self.registry.list_instance("web", id, status, metadata={**place, **metadata})

    def check(self, cache: CachedRegistry, ids: list[str], **filters: Any) -> None:
        """The client and its cache get these instances. The cache must get them from its watch, if it has one already."""
        self.assertEqual(ids_of(cache._client.get_instances("web", **filters)), ids)
        question = cache._instances_of("web", filters)
        if cache._key_of(question) in cache._views:
            view = cache._views[cache._key_of(question)]
            self.registry.await_that(lambda: ids_of(cache._records_in(view, question)) == ids)
        self.assertEqual(ids_of(cache.get_instances("web", **filters)), ids)

    def choices_of(self, client: ManifestClient) -> list[Callable[[], ServiceRecord]]:
        cache, calls = self.cache_of(client), CalledServices(client, "REST", None, None)
        return [
            lambda: client.get_service("web"),
            lambda: client.get_service("web", interface="REST"),
            lambda: asyncio.run(client.get_service_async("web")),
            lambda: client.resolve(["web"])["web"],
            lambda: client.wait_for(["web"], 0.001)["web"],
            lambda: asyncio.run(client.wait_for_async(["web"], 0.001))["web"],
            lambda: cache.get_service("web"),
            lambda: asyncio.run(cache.get_service_async("web")),
            lambda: calls.begin("http", "web", "/", "", "GET", {}).target.record,
        ]


class WithoutSetting(WithRegistry):
    def test_gets_production_while_an_empty_option_and_a_list_get_all_standard_environments(self) -> None:
        for environment in ("production", "staging", "staging-qa"):
            self.put(environment, environment)
        self.assertEqual({choose()["id"] for choose in self.choices_of(self.connect()) * 2}, {"production"})
        self.check(self.cache_of(self.connect("")), ["production", "staging"])
        self.assertEqual(ids_of(self.connect().list_services()), ["production", "staging"])

    def test_a_filter_does_not_lead_to_staging_unless_it_names_a_place(self) -> None:
        self.put("p", "production", "unhealthy")
        self.put("s", "staging", tags=["canary", "qa"])
        cache = self.cache_of(self.connect())
        for hiding in ({"tag": "canary"}, {"status": "up"}, {"status": "serving"}):
            self.check(cache, [], **hiding)
        for naming in ({"tag": "qa"}, {"instance_id": "s"}, {"environment": "staging"}):
            self.check(cache, ["s"], **naming)

    def test_a_cache_follows_a_claim_that_its_filter_hides(self) -> None:
        self.put("s", "staging", tags=["canary"])
        cache = self.cache_of(self.connect())
        self.check(cache, ["s"], tag="canary")
        self.put("u")
        self.check(cache, [], tag="canary")
        self.put("u", status="unhealthy")
        self.check(cache, [], tag="canary")
        self.registry.remove_instance("web", "u")
        self.check(cache, ["s"], tag="canary")

    def test_an_outage_of_production_does_not_lead_to_staging(self) -> None:
        self.put("p", "production")
        self.put("s", "staging")
        cache = self.cache_of(self.connect())
        self.check(cache, ["p"])
        self.registry.remove_instance("web", "p", "expired")
        self.registry.state.advance(30 * DAY)
        self.check(cache, [])
        for choose in self.choices_of(self.connect()):
            self.assertRaisesRegex(ManifestError, 'has instances in staging, but production .*keeps its name.*web 0"', choose)

    def test_a_service_can_move_from_no_environment_to_development(self) -> None:
        self.put("u")
        self.put("d", "development")
        cache = self.cache_of(self.connect())
        self.check(cache, ["u"])
        self.registry.remove_instance("web", "u")
        self.check(cache, ["d"])

    def test_all_clients_of_a_process_stay_in_the_environment_of_its_instances(self) -> None:
        for own in ("staging", "staging-qa"):
            self.setUp()
            self.put("p", "production", tags=["qa"])
            self.put("own", own)
            client, other = self.connect(), self.connect()
            choices, cache = [*self.choices_of(client), *self.choices_of(other)], self.cache_of(other)
            client.register("db", "1.0.0", ADDRESS, {"environment": own}, permanent=True)
            self.assertEqual({choose()["id"] for choose in choices}, {"p"})
            client.register("shop", "1.0.0", ADDRESS, {"environment": own})
            self.assertEqual({choose()["id"] for choose in choices}, {"own"})
            self.check(cache, ["own"])
            self.registry.remove_instance("web", "own", "expired")
            self.check(cache, [])
            self.check(cache, [], tag="qa")
            for choose in self.choices_of(other):
                self.assertRaisesRegex(ManifestError, f"a caller in {own} does not reach", choose)
            for setting in ("production", ""):
                self.check(self.cache_of(self.connect(setting)), ["p"])
            other.register("mail", "1.0.0", ADDRESS)
            self.assertEqual({choose()["id"] for choose in choices}, {"p"})

    def test_a_process_stays_in_its_environment_after_its_deregistration_and_after_its_client_is_closed(self) -> None:
        self.put("p")
        with self.connect() as client:
            client.deregister("shop", client.register("shop", "1.0.0", ADDRESS, {"environment": "staging"}))
        self.assertEqual(self.connect().get_instances("web"), [])

    def test_only_the_label_production_keeps_a_process_from_development(self) -> None:
        self.put("d", "development")
        client = self.connect()
        own = client.register("shop", "1.0.0", ADDRESS)
        self.assertEqual(ids_of(client.get_instances("web")), ["d"])
        client.update("shop", own, metadata={"environment": "production"})
        self.assertEqual(client.get_instances("web"), [])

    def test_a_process_follows_the_label_of_its_only_instance(self) -> None:
        for environment in ("production", "staging", "development"):
            self.put(environment, environment)
        client = self.connect()
        own = client.register("shop", "1.0.0", ADDRESS, {"environment": "stage"})
        self.assertEqual(client.get_service("web")["id"], "staging")
        client.update("shop", own, metadata={"environment": "development"})
        self.assertEqual(client.get_service("web")["id"], "development")

    def test_a_member_of_0_9_0_holds_it_in_the_environment_that_its_token_prefers(self) -> None:
        told: dict[str, Any] = {"claims": ["production", "staging"], "caller": "prefers:staging"}
        found = [record("web", "p", **told), record("web", "s", metadata={"environment": "staging"}, **told)]
        with ScriptedServer(Respond(200, found, {"X-Manifest-Index": "1"})) as server, ManifestClient(server.url) as client:
            self.assertEqual(ids_of(client.get_instances("web")), ["s"])

    def test_a_cache_keeps_its_instances_for_an_outage_when_its_client_registers(self) -> None:
        self.put("p", "production")
        self.put("s", "staging")
        client = self.connect()
        cache = self.cache_of(client)
        self.check(cache, ["p"])
        client.register("shop", "1.0.0", ADDRESS, {"environment": "staging"})
        with self.registry.state.outage():
            self.assertRaises(UnavailableError, client.get_service, "web")
            self.assertEqual(cache.get_service("web")["id"], "s")

    def test_needs_one_request_for_the_nearest_region_unless_that_has_only_staging(self) -> None:
        near = record("web", "s", metadata={"environment": "staging"}, claims=["production", "staging"])
        far = record("web", "us-p", metadata={"environment": "production"}, datacenter="us", distance=100)
        responses = (Respond(200, found, {"X-Manifest-Index": "1"}) for found in ([record("web", "u")], [near], [near, far]))
        with ScriptedServer(*responses) as server, ManifestClient(server.url, discover=False) as client:
            self.assertEqual([ids_of(client.get_instances("web", datacenter="nearest")) for _ in "12"], [["u"], ["us-p"]])
        self.assertEqual([each.path.partition("=")[2] for each in server.received], ["nearest", "nearest", "%2A"])


class InEnvironment(WithRegistry):
    def test_production_gets_the_labelled_and_the_unlabelled_instances_alike(self) -> None:
        self.put("p", "production", "unhealthy")
        self.put("u")
        self.assertEqual({choose()["id"] for choose in self.choices_of(self.connect("production"))}, {"u"})

    def test_a_filter_that_hides_its_own_instances_needs_no_second_request(self) -> None:
        self.put("p", tags=["canary"], manifest_shared=True)
        client = self.connect("staging")
        self.assertEqual(ids_of(client.get_instances("web", tag="canary")), ["p"])
        self.put("s", "staging")
        self.assertEqual((client.get_instances("web", tag="canary"), len(self.registry.requests)), ([], 2))

    def test_each_error_names_the_other_environments_and_the_way_to_share(self) -> None:
        self.put("p", "production")
        self.put("d", "development")
        text = "has instances in development and production, but a caller in staging does not reach .*manifest_shared: true"
        for choose in self.choices_of(self.connect("staging")):
            self.assertRaisesRegex(ManifestError, text, choose)

    def test_an_error_does_not_blame_the_boundary_for_an_unhealthy_instance(self) -> None:
        self.put("p", "production")
        self.put("s", "staging", "unhealthy")
        self.assertRaisesRegex(ManifestError, r"web is unhealthy\. [^.]*\.$", self.connect("staging").resolve, ["web"])

    def test_a_preview_borrows_after_a_clean_stop_but_not_after_a_crash(self) -> None:
        self.put("s", "staging")
        client = self.connect(PREVIEW)
        cache = self.cache_of(client)
        borrows = {"exit code 0": True, "exit code 1": False, "stopped by SIGTERM": True, "signal SIGKILL": False}
        for reason in borrows:
            client.register("web", "1.0.0", ADDRESS, instance_id="pr")
            self.check(cache, ["pr"])
            client.deregister("web", "pr", reason=reason)
            self.check(cache, ["s"] if borrows[reason] else [])
        self.registry.state.advance(3_600)
        self.check(cache, ["s"])

    def test_a_record_with_the_fields_of_the_boundary_can_be_sent_back(self) -> None:
        self.put("p", "production")
        self.connect("staging").register("web", "1.0.0", ADDRESS, instance_id="s")
        found = self.connect("staging").get_service("web")
        self.assertEqual(found["claims"], ["production", "staging"])
        body = json.dumps({**found, "shared_with": "all", "caller": "staging"}).encode()
        for method, path in (("PATCH", "/v1/services/web/s"), ("POST", "/v1/services")):
            self.assertEqual(self.registry.api.respond(method, path, {"content-type": "application/json"}, body).status, 200)
        self.assertEqual({"claims", "shared_with", "caller"}.intersection(self.registry.listed["web", "s"]), set())

    def test_the_test_registry_gives_an_id_of_another_environment_only_to_the_same_address(self) -> None:
        def register(environment: str, host: str) -> None:
            self.connect(environment).register("web", "1.0.0", {"REST": f"http://{host}:80"}, instance_id="one")

        register("production", "0.0.0.0")
        self.assertRaisesRegex(ValidationError, "is listed in production", register, "staging", "0.0.0.0")
        register("production", "10.0.0.1")
        self.assertRaisesRegex(ValidationError, "is listed in production", register, "staging", "10.0.0.2")
        register("staging", "10.0.0.1")
        register("staging", "10.0.0.2")
        self.assertRaisesRegex(ValidationError, "is listed in staging", register, "development", "10.0.0.3")
        register("production", "10.0.0.3")


class ThroughAgent(WithRegistry):
    """The registry names the caller in each record outside staging, as a member does for a host agent in staging."""

    def setUp(self) -> None:
        super().setUp()
        shown = state.State.with_claims

        def told(own: state.State, found: dict[str, Any], conditions: Filter) -> dict[str, Any]:
            is_reached = found["metadata"].get("environment") == "staging"
            return {**shown(own, found, conditions), **({} if is_reached else {"caller": "staging"})}

        self.stack.enter_context(mock.patch.object(state.State, "with_claims", told))
        self.put("p", "production", tags=["qa"])

    def test_a_client_without_a_setting_stays_in_the_environment_of_its_agent(self) -> None:
        cache = self.cache_of(self.connect())
        self.check(cache, [])
        for choose in self.choices_of(self.connect()):
            self.assertRaisesRegex(ManifestError, "a caller in staging does not reach that environment", choose)
        self.put("s", "staging")
        self.check(cache, ["s"])
        self.check(cache, [], tag="qa")
        self.assertEqual({choose()["id"] for choose in self.choices_of(self.connect())}, {"s"})

    def test_the_setting_of_a_client_comes_first(self) -> None:
        self.put("s", "staging")
        self.check(self.cache_of(self.connect("production")), ["p"])
        self.check(self.cache_of(self.connect("")), ["p", "s"])

    def test_reports_of_calls_name_the_environment_of_the_agent(self) -> None:
        client = self.connect()
        self.cache_of(client).get_instances("web")
        reporter: Any = reporter_of(client, "shop")
        self.assertEqual(reporter._caller()["environment"], "staging")


class Views(unittest.TestCase):
    def setUp(self) -> None:
        calls = mock.Mock()
        calls.environment.monotonic.return_value = 0
        self.view = ServiceView(calls, (), ["web"])

    def web(self, id: str, environment: str, **more: Any) -> Any:
        return record("web", id, metadata={"environment": environment}, **more)

    def take(self, kind: str, revision: int, found: Any) -> None:
        self.view._take(WatchEvent(kind, found, revision), frozenset(["web"]))

    def test_after_a_loss_of_data_no_environment_replaces_the_last_known_instances_of_another(self) -> None:
        shared = record("web", "shared", metadata={"manifest_shared": True})
        self.view.load("web", [shared, self.web("pr", PREVIEW)], 1, 0)
        self.view.load("web", [self.web("s", "staging"), record("web", "u", "unhealthy")], 10**9, 0)
        expected = {PREVIEW: ["pr"], "development": ["shared"], "plain": ["shared", "u"], "staging": ["s"]}
        self.assertEqual({caller: ids_of(self.view.get("web", caller)) for caller in expected}, expected)
        self.view._services["web"].drop_missing(float("inf"))
        self.assertEqual(ids_of(self.view.get("web", PREVIEW)), ["s"])

    def test_after_a_loss_of_data_the_last_known_instances_keep_their_claims_and_their_caller(self) -> None:
        self.view.load("web", [self.web("p", "production", caller="staging", claims=["production", PREVIEW])], 1, 0)
        self.view.load("web", [], 10**9, 0)
        self.assertEqual(self.view.get("web", PREVIEW), ())
        self.view.load("web", [self.web("s", "staging")], 10**9 + 1, 0)
        self.assertEqual(ids_of(self.view.get("web", "plain")), ["s"])

    def test_a_view_of_a_source_asks_for_the_claims_of_all_regions(self) -> None:
        self.assertEqual(ServiceView(self.view._calls, (("source", "us"),)).query, (("source", "us"), ("datacenter", "*")))

    def test_a_group_does_not_bring_back_a_claim_that_has_ended(self) -> None:
        self.view.load("web", [self.web("s", "staging", claims=["production", "staging"]), record("web", "u")], 1, 0)
        self.take("deregistered", 2, record("web", "u", "down", claims=["staging"]))
        self.take(GROUPED, 3, {"name": "web", "id": "s", "status": "unhealthy"})
        self.assertEqual(ids_of(self.view.get("web", "plain")), ["s"])

    def test_a_view_asks_for_groups_again_because_only_then_it_learns_each_claim(self) -> None:
        lists = {"ids": ["a"], "revisions": [3], "last_heartbeats_ms": [0]}
        streams = [
            Stream(marker("synced", 2), event_text("statuses", {"name": "web", "status": "up", **lists}, 3)),
            Stream(event_text("status", record("web", "a", revision=3), 3)),
            Stream(),
        ]
        with ScriptedServer(*streams) as server, ManifestClient(server.url) as client, ExitStack() as stack:
            view = ServiceView(client._calls, (), ["web"])
            for end in (view.close, *(each.end for each in streams)):
                stack.callback(end)
            view.start()
            FakeRegistry.await_that(mock.Mock(), lambda: len(server.received) == 3)
        self.assertEqual(server.received[2].path, "/v1/watch?service=web&grouped=true&from=3")
