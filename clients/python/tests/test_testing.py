"""The registry for tests of other programs. That it responds as a real one does is checked against both."""

import asyncio
import itertools
import subprocess
import sys
import threading
import time
import unittest
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import support
from patience import PATIENCE_SECONDS, await_that

from chora_manifest_client import (
    CachedRegistry,
    Check,
    LeaseMismatchError,
    ManifestClient,
    ServiceGoneError,
    ServiceNotFoundError,
    UnauthorizedError,
    UnavailableError,
    ValidationError,
)
from chora_manifest_client.testing import TestRegistry, registry_fixture
from chora_manifest_client.testing.rest import RestApi
from chora_manifest_client.testing.state import State
from chora_manifest_client.testing.versions import is_range, is_within


class Registry(unittest.TestCase):
    def setUp(self) -> None:
        self.registry = TestRegistry()
        self.addCleanup(self.registry.stop)
        self.client = self.registry.client()

    def test_responds_to_nobody_after_the_end(self) -> None:
        registry = TestRegistry()
        client = ManifestClient(registry.url, retries=0)  # closed later than the registry
        self.addCleanup(client.close)
        self.assertEqual(client.list_services(), [])
        registry.stop()
        with self.assertRaises(UnavailableError):
            client.list_services()

    def test_probes_nothing_and_keeps_instances_that_need_no_heartbeats(self) -> None:
        check: Check = {"type": "http", "target": "/health", "headers": {"Authorization": "secret"}}
        self.client.register("probed", "1.0.0", {"REST": "http://localhost:9000"}, checks=[check])
        self.client.register("permanent", "1.0.0", {"CLI": "x"}, permanent=True)
        self.registry.advance(3_600)
        permanent, probed = self.client.list_services()
        self.assertEqual((permanent["status"], permanent["permanent"], probed["status"]), ("up", True, "up"))
        (shown,) = probed["checks"]
        self.assertEqual((shown["id"], shown["status"], shown["interval"], shown["timeout"]), ("http", "passing", 10, 5))
        self.assertIn("Not probed", shown["output"])
        self.assertNotIn("headers", shown)

    def test_a_ttl_check_follows_the_heartbeats(self) -> None:
        def states() -> list[Any]:
            return [(each["id"], each["status"], each["checks"][0]["status"]) for each in self.client.list_services()]

        self.client.register("s", "1.0.0", {"CLI": "x"}, instance_id="a", checks=[{"type": "ttl"}])
        self.client.register("s", "1.0.0", {"CLI": "x"}, instance_id="b", checks=[{"type": "ttl"}], permanent=True)
        limited: Check = {"type": "ttl", "remove_after": 100}
        self.client.register("s", "1.0.0", {"CLI": "x"}, instance_id="c", checks=[limited], permanent=True)
        self.registry.advance(61)
        self.assertEqual(states(), [("b", "unhealthy", "critical"), ("c", "unhealthy", "critical")])
        self.registry.advance(70)
        self.client.heartbeat("s", "b")
        self.assertEqual(states(), [("b", "up", "passing")])

    def test_an_unchanged_permanent_instance_keeps_its_revision(self) -> None:
        revisions = []
        for interval in (5, 5, 6):
            check: Check = {"type": "tcp", "interval": interval}
            self.client.register("db", "1.0.0", {"SQL": "localhost:5432"}, instance_id="a", checks=[check], permanent=True)
            revisions.append(self.client.get_service("db")["revision"])
        self.assertEqual([each - revisions[0] for each in revisions], [0, 0, 1])

    def test_keeps_thresholds_and_a_timeout_longer_than_the_interval(self) -> None:
        check: Check = {"type": "tcp", "timeout": 11, "failures_before_critical": 3, "success_before_passing": 2}
        self.client.register("db", "1.0.0", {"SQL": "localhost:5432"}, checks=[check])
        (shown,) = self.client.get_service("db")["checks"]
        self.assertLessEqual(check.items(), shown.items())

    def test_names_what_is_wrong_with_checks(self) -> None:
        cases: list[Any] = [
            ({"type": "tcp"}, "checks"),
            (["tcp"], "checks"),
            ([{"type": "tcp"}] * 9, "checks"),
            ([{"type": "script"}], "checks.0.type"),
            ([{"type": "ttl"}, {"type": "ttl"}], "checks.1.type"),
            ([{"type": "tcp", "every": 1}], "checks.0.every"),
            ([{"type": "tcp", "interval": "5s"}], "checks.0.interval"),
            ([{"type": "tcp", "timeout": 0}], "checks.0.timeout"),
            ([{"type": "tcp", "success_before_passing": 1.5}], "checks.0.success_before_passing"),
            ([{"type": "tcp", "failures_before_warning": 2}], "checks.0.failures_before_warning"),
            ([{"type": "ttl", "failures_before_critical": 2}], "checks.0.failures_before_critical"),
            ([{"type": "tcp"}, {"type": "http", "id": "tcp"}], "checks.1.id"),
        ]
        for checks, field in cases:
            with self.subTest(checks), self.assertRaises(ValidationError) as caught:
                self.client.register("s", "1.0.0", {"REST": "http://localhost:9000"}, checks=checks)
            self.assertEqual(caught.exception.field, field)

    def test_changes_and_removes_an_instance_whose_id_is_also_a_path(self) -> None:
        self.client.register("billing", "1.0.0", {"CLI": "billing"}, instance_id="instances")
        self.assertEqual(self.client.update("billing", "instances", version="2.0.0")["version"], "2.0.0")
        self.client.deregister("billing", "instances")
        self.assertEqual(self.client.list_services(), [])

    def test_an_empty_idempotency_key_does_not_make_two_writes_the_same(self) -> None:
        api = RestApi(State())
        body = b'{"name": "a", "id": "a-1", "version": "1.0.0", "interfaces": {"CLI": "a"}}'
        headers = {"content-type": "application/json", "idempotency-key": ""}
        self.assertEqual([api.respond("POST", "/v1/services", headers, body).status for _ in range(2)], [201, 200])

    def test_a_repeated_write_can_have_its_keys_in_another_order(self) -> None:
        api = RestApi(State())
        headers = {"content-type": "application/json", "idempotency-key": "a1b2"}
        record = b'{"name": "a", "id": "a-1", "version": "1.0.0", "interfaces": {"CLI": "a"}, "metadata": %s}'
        bodies = (record % b'{"a": 1, "b": 1}', record % b'{"b": 1, "a": 1}')
        self.assertEqual([api.respond("POST", "/v1/services", headers, body).status for body in bodies], [201, 201])
        for metadata in (b'{"a": 2, "b": 2}', b'{"a": 3}', b'{"b": 2, "a": 2}'):
            reply = api.respond("PATCH", "/v1/services/a/a-1", headers, b'{"metadata": %s}' % metadata)
        self.assertEqual(reply.body["metadata"], {"a": 3, "b": 2})

    def test_an_asterisk_matches_each_entity_tag(self) -> None:
        request = urllib.request.Request(f"{self.registry.url}/v1/services", headers={"If-None-Match": "*"})
        with self.assertRaises(urllib.error.HTTPError) as caught:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request)
        with caught.exception as response:
            self.assertEqual(response.code, 304)

    def test_a_search_for_half_of_a_character_is_a_validation_error(self) -> None:
        with self.assertRaises(ValidationError):
            self.client.search("\ud800")

    def test_an_operator_can_drain_an_instance(self) -> None:
        for number in (1, 2):
            self.client.register("billing", "1.0.0", {"CLI": "billing"}, instance_id=f"billing-{number}")
        drained = self.client.set_maintenance("billing", "billing-1", draining=True)
        self.assertEqual((drained["draining"], drained["weight"]), (True, 100))
        self.assertEqual({self.client.get_service("billing")["id"] for _ in range(4)}, {"billing-2"})
        self.assertEqual([record["id"] for record in self.client.get_instances("billing")], ["billing-2", "billing-1"])
        self.client.deregister("billing", "billing-2")
        self.assertTrue(self.client.get_service("billing")["draining"])
        self.client.set_maintenance("billing", "billing-1", draining=False, weight=10)
        self.assertNotIn("draining", self.client.get_service("billing"))
        with self.assertRaises(ValidationError) as caught:
            self.client.set_maintenance("billing", "billing-1", weight=0)
        self.assertEqual(caught.exception.field, "weight")
        result = asyncio.run(self.client.set_maintenance_async("billing", "billing-1", weight=100))
        self.assertEqual(result["weight"], 100)

    def test_a_drain_and_a_weight_outlast_an_expiry_if_the_same_process_returns(self) -> None:
        with self.client.registered("billing", "1.0.0", {"CLI": "billing"}, instance_id="one", interval=0.02):
            self.client.set_maintenance("billing", "one", draining=True, weight=3)
            with self.client.watch(service="billing") as events:
                self.registry.advance(61)
                self.assertEqual([next(events).type for _ in range(3)], ["status", "expired", "registered"])
            record = self.client.get_service("billing")
        self.assertEqual((record.get("draining"), record.get("weight")), (True, 3))

    def test_works_while_a_test_replaces_the_clocks(self) -> None:
        # As freezegun does. Threads whose call stack is short still get the real time from it.
        for name in ("monotonic", "time"):
            patch = mock.patch.object(time, name, side_effect=itertools.cycle([0.0, 1e9]))
            patch.start()
            self.addCleanup(patch.stop)
        with self.client.registered("billing", "1.0.0", {"CLI": "billing"}):
            self.assertEqual(self.client.wait_for(["billing"])["billing"]["status"], "up")

    def test_a_program_can_wait_for_the_registry_itself(self) -> None:
        # As the README describes it. A real registry lists its own members.
        self.client.register("manifest", "1.0.0", {"REST": self.registry.url})
        self.assertEqual(self.client.wait_for(["manifest"])["manifest"]["interfaces"], {"REST": self.registry.url})

    def test_starts_in_milliseconds(self) -> None:
        times: list[float] = []
        for _ in range(5):
            began = time.process_time()
            with TestRegistry() as registry:
                registry.client().health()
                times.append(time.process_time() - began)
        self.assertLess(min(times), 0.1)

    def test_time_can_be_skipped(self) -> None:
        own_id = self.client.register("billing", "1.0.0", {"REST": "http://localhost:9000"})
        with self.client.watch(service="billing") as events:
            self.registry.advance(31)
            self.assertEqual(self.client.get_service("billing")["status"], "unhealthy")
            self.client.heartbeat("billing", own_id)
            self.assertEqual(self.client.get_service("billing")["status"], "up")
            self.registry.advance(61)
            self.assertEqual([next(events).type for _ in range(4)], ["status", "status", "status", "expired"])
        with self.assertRaises(ServiceNotFoundError):
            self.client.get_service("billing")
        with self.assertRaisesRegex(ServiceGoneError, "it expired at"):
            self.client.heartbeat("billing", own_id)

    def test_revisions_and_lease_ids_are_as_long_as_in_a_real_cluster(self) -> None:
        with self.client.registered("billing", "1.0.0", {"CLI": "b"}) as instance:
            record = self.client.get_instances("billing", instance_id=instance.id)[0]
        self.assertGreater(min(record["revision"], record["lease_id"]), 2**32)

    def test_the_revision_of_a_response_is_that_of_its_instances(self) -> None:
        self.client.register("billing", "1.0.0", {"CLI": "billing"}, instance_id="b-1")
        state = self.registry._state
        find = state.find
        changer = threading.Thread(target=state.restart)

        def find_while_another_request_changes_it(conditions: Any) -> Any:
            found = find(conditions)
            changer.start()
            changer.join(0.2)
            return found

        with mock.patch.object(state, "find", find_while_another_request_changes_it):
            found = self.client._request_instances("billing", ())
        changer.join()
        self.assertEqual([record["revision"] for record in found.instances], [found.revision])

    def test_lists_a_missing_service_in_the_overview(self) -> None:
        self.client.register("billing", "1.0.0", {"CLI": "billing"}, {"dependencies": ["ledger"]})
        for overview in self.client.get_overview(), asyncio.run(self.client.get_overview_async()):
            self.assertEqual([(each["service"], each["kind"]) for each in overview["problems"]], [("ledger", "missing")])

    def test_names_a_region_in_which_instances_of_several_services_failed(self) -> None:
        for region in "eu-1", "eu-2":
            for name in "billing", "mail", "shop", "web":
                self.client.register(name, "1.0.0", {"CLI": name}, {"region": region}, instance_id=f"{name}-{region}")
        self.registry.advance(30)
        self.assertEqual(self.client.get_overview()["failed_regions"], [])
        for name, region in ("billing", "eu-1"), ("mail", "eu-1"), ("shop", "eu-1"), ("billing", "eu-2"):
            self.client.heartbeat(name, f"{name}-{region}")
        failed = [{"region": "eu-2", "instances": 3, "instances_left": 1, "services": 3, "since": None}]
        self.assertEqual(self.client.get_overview()["failed_regions"], failed)

    def test_knows_no_watchers(self) -> None:
        for watchers in self.client.get_watchers("billing"), asyncio.run(self.client.get_watchers_async("billing")):
            self.assertEqual(watchers, [])

    def test_has_the_figures_of_a_member_that_measures_nothing(self) -> None:
        for figures in self.client.get_figures(), asyncio.run(self.client.get_figures_async()):
            self.assertEqual(figures["members"]["test"]["watchers"], [None])

    def test_leases_also_expire_by_themselves(self) -> None:
        ttl = {"heartbeat_interval": 0.01, "unhealthy_after": 0.05, "remove_after": 0.1}
        with TestRegistry(ttl=ttl) as registry:
            client = registry.client()
            with client.watch() as events:
                client.register("billing", "1.0.0", {"CLI": "billing"})
                self.assertEqual([next(events).type for _ in range(3)], ["registered", "status", "expired"])

    def test_an_outage_ends_with_its_block(self) -> None:
        client = self.registry.client(retries=0)
        with self.registry.outage():
            with self.assertRaises(UnavailableError):
                client.list_services()
        self.assertEqual(client.list_services(), [])

    def test_the_time_of_an_outage_does_not_count_for_leases(self) -> None:
        self.client.register("billing", "1.0.0", {"CLI": "billing"})
        self.registry.advance(20)
        for seconds, status in [(31, "up"), (61, "unknown")]:
            with self.registry.outage():
                self.registry.advance(seconds)
            self.assertEqual(self.client.get_service("billing")["status"], status)
            self.registry.advance(5)
        self.registry.advance(56)
        self.assertEqual(self.client.get_instances("billing"), [])

    def test_a_program_registers_again_after_the_registry_lost_its_data(self) -> None:
        with self.client.registered("billing", "1.0.0", {"CLI": "billing"}, interval=0.02) as instance:
            with CachedRegistry(self.client) as cache:
                cache.get_service("billing")
                self.registry.lose_data()
                while not instance.manager.reregistrations:
                    self.assertEqual(len(cache.get_instances("billing")), 1)
            self.assertEqual(self.client.get_service("billing")["id"], instance.id)

    def test_instances_are_unknown_after_a_restart(self) -> None:
        own_id = self.client.register("billing", "1.0.0", {"CLI": "billing"})
        self.registry.restart()
        self.assertEqual(self.client.get_service("billing")["status"], "unknown")
        self.client.heartbeat("billing", own_id)
        self.assertEqual(self.client.get_service("billing")["status"], "up")

    def test_serving_selects_presumed_instances_that_do_not_drain(self) -> None:
        for each in ("drained", "running"):
            self.client.register("billing", "1.0.0", {"CLI": "billing"}, instance_id=each)
        self.client.set_maintenance("billing", "drained", draining=True)
        self.registry.restart()
        self.assertEqual([each["id"] for each in self.client.list_services(status="serving")], ["running"])
        self.registry.advance(31)
        self.assertEqual(self.client.list_services(status="serving"), [])

    def test_writes_can_need_a_token(self) -> None:
        with TestRegistry(auth_token="secret") as registry:
            with self.assertRaises(UnauthorizedError):
                registry.client().register("billing", "1.0.0", {"CLI": "billing"})
            registry.client(auth_token="secret").register("billing", "1.0.0", {"CLI": "billing"})

    def test_the_dependency_graph_has_an_order_and_cycles(self) -> None:
        needs = {"web": ["api"], "api": ["db", "auth"], "auth": ["api"], "db": []}
        for name, dependencies in needs.items():
            self.client.register(name, "1.0.0", {"CLI": name}, {"dependencies": dependencies})
        graph = self.client.get_dependencies()
        self.assertEqual(graph["startup_order"], [["db"], ["api", "auth"], ["web"]])
        self.assertEqual(graph["cycles"], [["api", "auth"]])
        dependents = self.client.get_dependents("db", transitive=True)["dependents"]
        self.assertEqual([each["name"] for each in dependents], ["api", "auth", "web"])

    def test_the_catalog_has_versions_and_counts(self) -> None:
        for own_id, version in (("b-1", "1.9.0"), ("b-2", "1.10.0"), ("b-3", "1.10.0-rc.1")):
            self.client.register("billing", version, {"CLI": "billing"}, instance_id=own_id)
        self.registry.advance(31)
        self.client.heartbeat("billing", "b-1")
        metadata = {"owner": "us", "tags": ["b", "a"], "dependencies": ["billing"]}
        self.client.register("web", "1.0.0", {"CLI": "web"}, metadata)
        billing, web = self.client.get_catalog()
        self.assertEqual(billing["versions"], ["1.10.0", "1.10.0-rc.1", "1.9.0"])
        self.assertEqual(billing["version_counts"], {"1.10.0": 1, "1.10.0-rc.1": 1, "1.9.0": 1})
        self.assertEqual((billing["owners"], web["owners"], web["tags"]), ([], ["us"], ["a", "b"]))
        self.assertEqual((web["interfaces"], web["dependencies"]), (["CLI"], ["billing"]))
        self.assertEqual((billing["status"], billing["instances_up"], billing["instances_unhealthy"]), ("up", 1, 2))
        self.assertEqual(self.client.get_catalog(name="w"), [web])
        self.assertEqual(self.client.get_catalog(service=["billing", "x"]), [billing])
        self.assertEqual(asyncio.run(self.client.get_catalog_async(service="web")), [web])

    def test_the_history_has_past_changes_and_their_number(self) -> None:
        for own_id in ("b-1", "b-2"):
            self.client.register("billing", "1.0.0", {"CLI": "billing"}, instance_id=own_id)
        self.client.update("billing", "b-1", version="1.1.0")
        self.registry.advance(60)
        page = self.client.history(grouped=True)
        self.assertEqual([(each["type"], each["count"]) for each in page["changes"]], [
            ("expired", 2), ("status", 2), ("updated", 1), ("registered", 2),
        ])  # fmt: skip
        self.assertEqual(page["changes"][2]["before"], {"version": "1.0.0"})
        self.assertEqual((page["total"], page["failures"], page["next"]), (7, 2, None))
        self.assertEqual(sum(each["failures"] for each in page["intervals"]), 2)
        first = self.client.history(limit=3, type=["registered", "updated", "expired"], service="billing")
        rest = asyncio.run(self.client.history_async(before=first["next"], type=["registered", "updated", "expired"]))
        self.assertEqual([each["type"] for each in rest["changes"]], ["registered", "registered"])
        before: int | None = None
        count = 0
        while count < 7:
            page = self.client.history(grouped=True, limit=1, before=before)
            before = page["next"]
            count += page["changes"][0]["count"]
        self.assertEqual((count, before), (7, None))
        lost_after = page["begins_after"] + 7
        self.registry.lose_data()
        page = self.client.history()
        self.assertEqual((page["total"], page["begins_after"]), (0, lost_after + 1_000_000_000))

    def test_the_history_can_be_searched_by_time(self) -> None:
        for name in ("first", "second", "third"):
            self.client.register(name, "1.0.0", {"CLI": name})
            self.registry.advance(1)
        third, second, _ = (each["at"] for each in self.client.history()["changes"])
        page = self.client.history(since=second, until=third)
        self.assertEqual([each["record"]["name"] for each in page["changes"]], ["second"])
        self.assertEqual(asyncio.run(self.client.history_async(since=second, until=third))["changes"], page["changes"])

    def test_a_search_finds_names_addresses_tags_and_owners(self) -> None:
        self.client.register("billing", "1.0.0", {"CLI": "pay"}, {"tags": ["pay"], "owner": "Payments"}, instance_id="b-1")
        hits = self.client.search("PAY")
        self.assertEqual([(hit["kind"], hit["match"]) for hit in hits], [
            ("tag", "pay"), ("instance", "pay"), ("owner", "Payments"),
        ])  # fmt: skip
        self.assertEqual(asyncio.run(self.client.search_async("PAY", 1)), hits[:1])

    def test_refuses_null_long_waits_and_too_many_services_as_a_member_does(self) -> None:
        api = RestApi(State())
        json_type = {"content-type": "application/json"}
        body = b'{"name": "a", "id": "a-1", "version": "1.0.0", "interfaces": {"CLI": "a"}}'
        self.assertEqual(api.respond("POST", "/v1/services", json_type, body).status, 201)
        for method, path, text, field in (
            ("PUT", "/v1/services/a/a-1/heartbeat", b'{"lease_id": null}', "lease_id"),
            ("PATCH", "/v1/services/a/a-1", b'{"interfaces": null}', "interfaces"),
            ("GET", "/v1/services?index=0&wait=10m", b"", "wait"),
            ("GET", "/v1/services?" + "&".join(f"service=s-{n}" for n in range(257)), b"", "service"),
        ):
            with self.subTest(field):
                reply = api.respond(method, path, json_type, text)
                self.assertEqual((reply.status, reply.body["field"]), (400, field))

    def test_rejects_more_than_256_interfaces_tags_or_dependencies(self) -> None:
        names = [f"n{number}" for number in range(257)]
        with self.assertRaises(ValidationError):
            self.client.register("billing", "1.0.0", dict.fromkeys(names, "a"))
        for key in ("tags", "dependencies"):
            with self.subTest(key), self.assertRaises(ValidationError):
                self.client.register("billing", "1.0.0", {"CLI": "a"}, {key: names})

    def test_rejects_the_addresses_that_a_member_rejects(self) -> None:
        for kind, address in (
            ("gRPC", "http://a:x"), ("gRPC", "grpc://a:70000"), ("gRPC", "grpc://"), ("gRPC", "a:0"), ("REST", "http://a:x"),
            ("REST", "http://<host>:80"), ("REST", "http://10.0.0.999"), ("REST", "http://1.2.3.4.5"), ("REST", "http://a%zz"),
        ):  # fmt: skip
            with self.subTest(address), self.assertRaises(ValidationError) as caught:
                self.client.register("billing", "1.0.0", {kind: address})
            self.assertEqual(caught.exception.field, f"interfaces.{kind}")
        for address in ("a:1", "grpc://a:1", "dns:///a:1", "unix:/a", "HTTP://a:1"):
            self.client.register("billing", "1.0.0", {"gRPC": address})

    def test_an_update_keeps_the_lease_and_survives_a_loss_of_data(self) -> None:
        metadata = {"tags": ["core"], "note": "x", "zone": "a"}
        with self.client.registered("billing", "1.0.0", {"CLI": "billing"}, metadata, interval=0.02) as instance:
            before = self.client.get_service("billing")
            changes = {"tags": ["core", "canary"], "note": None}
            after = self.client.update("billing", instance.id, version="1.0.1", metadata=changes)
            self.assertEqual(after["metadata"], {"tags": ["core", "canary"], "zone": "a"})
            self.assertEqual((after["version"], after["lease_id"]), ("1.0.1", before["lease_id"]))
            self.registry.lose_data()
            await_that(lambda: instance.manager.reregistrations)
            again = self.client.get_service("billing")
            self.assertEqual((again["version"], again["metadata"]), (after["version"], after["metadata"]))
            with self.assertRaises(LeaseMismatchError):
                self.client.update("billing", instance.id, version="2.0.0", lease_id=again["lease_id"] + 1)
            changed = asyncio.run(self.client.update_async("billing", instance.id, interfaces={"MCP": "billing mcp"}))
            self.assertEqual(changed["interfaces"], {"CLI": "billing", "MCP": "billing mcp"})

    def test_warnings_of_the_registry_are_logged_once(self) -> None:
        with self.assertLogs("chora_manifest_client", "WARNING") as logs:
            for _ in range(2):
                self.client.register("misspelled", "1.0.0", {"Rest": "http://10.0.0.7:9000"})
        self.assertEqual(len(logs.output), 1)
        self.assertIn("interfaces.Rest of service 'misspelled': Interface types are case-sensitive", logs.output[0])

    def test_the_fixture_ends_the_registry(self) -> None:
        fixture: Iterator[TestRegistry] = registry_fixture()
        url = next(fixture).url
        urllib.request.urlopen(f"{url}/readyz", timeout=PATIENCE_SECONDS).close()
        self.assertEqual(list(fixture), [])
        with self.assertRaises(urllib.error.URLError):
            urllib.request.urlopen(f"{url}/readyz", timeout=PATIENCE_SECONDS)

    def test_version_ranges(self) -> None:
        within = [("1.2.3", "^1.2"), ("1.2.3", "~1.2.1"), ("1.2.3", ">=1 <2"), ("1.2.3", "1.x || 3"), ("1.2.3-b", "^1.2.3-a")]
        outside = [("2.0.0", "^1.2"), ("0.2.0", "^0.1"), ("1.2.3-rc.1", "^1.2"), ("1.3.0", "~1.2.1"), ("1.2.3+a", "1.2.3+b")]
        self.assertTrue(all(is_within(*each) for each in within))
        self.assertFalse(any(is_within(*each) for each in outside))
        self.assertEqual([text for text in ("latest", "01", "1.x.3", "1.1\u0662") if is_range(text)], [])
        self.assertEqual([text for text in ("<*", ">*", "~=1.0", ">=*") if is_within("1.0.1", text)], ["~=1.0", ">=*"])


class Program(unittest.TestCase):
    def test_serves_programs_in_other_languages_until_it_is_terminated(self) -> None:
        command: list[Any] = [sys.executable, "-B", "-m", "chora_manifest_client.testing", "--port", "0"]
        source = Path(support.PROJECT) / "src"
        with subprocess.Popen(command, cwd=source, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout is not None
            url = process.stdout.readline().split()[-1]
            with urllib.request.urlopen(f"{url}/v1/services", timeout=PATIENCE_SECONDS) as response:
                self.assertEqual(response.headers["X-Total-Count"], "0")
            port = url.rsplit(":", 1)[1]
            again = [*command[:-1], port]
            second = subprocess.run(again, cwd=source, stderr=subprocess.PIPE, text=True, timeout=PATIENCE_SECONDS)
            self.assertEqual(second.stderr, f"error: cannot listen on 127.0.0.1:{port}: Address already in use\n")
            process.terminate()
            self.assertEqual(process.wait(PATIENCE_SECONDS), 0)


if __name__ == "__main__":
    unittest.main()
