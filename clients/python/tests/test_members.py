"""Which members a client uses: addresses, its own order, avoidance, background checks and discovery."""

import unittest
from collections.abc import Mapping
from typing import Any

import support  # noqa: F401
from support.fake_clock import FakeClock

from chora_manifest_client import ManifestClient, ManifestError, UnavailableError, ValidationError
from chora_manifest_client.address import Address, parse_addresses
from chora_manifest_client.errors import error_of
from chora_manifest_client.member import Member
from chora_manifest_client.members import Members


class Addresses(unittest.TestCase):
    def test_reads_one_url_several_and_lists(self) -> None:
        cases = {
            "http://localhost:8500": ["http://localhost:8500"],
            " http://a:1 , http://b:2/,": ["http://a:1", "http://b:2"],
            "http://a:1,http://a:1": ["http://a:1"],
            "https://manifest.chora.svc": ["https://manifest.chora.svc:443"],
            "http://manifest": ["http://manifest:80"],
            "http://[::1]:8500": ["http://[::1]:8500"],
            "http://proxy/registry/": ["http://proxy:80/registry"],
            "http://localhost:8500/v1": ["http://localhost:8500"],
            "http://proxy/registry/v1/": ["http://proxy:80/registry"],
        }
        for value, expected in cases.items():
            with self.subTest(value):
                self.assertEqual([str(address) for address in parse_addresses(value)], expected)
        self.assertEqual([str(each) for each in parse_addresses(["http://a:1", "http://b:2"])], ["http://a:1", "http://b:2"])

    def test_rejects_other_text_and_names_the_argument(self) -> None:
        wrong: list[Any] = ["localhost:8500", "ftp://a", "http://", "http://a:x", "http://a:99999", "http://a?x=1", ","]
        wrong += [[], [5], 5]
        for value in wrong:
            with self.subTest(value), self.assertRaises(ValidationError) as caught:
                parse_addresses(value)
            self.assertEqual(caught.exception.field, "manifest_url")
            self.assertIn("http://localhost:8500", caught.exception.message)

    def test_errors_do_not_contain_credentials(self) -> None:
        with self.assertRaises(ValidationError) as caught:
            ManifestClient("http://user:secret@host:8500")
        self.assertNotIn("secret", repr(caught.exception) + repr(caught.exception.value))
        self.assertIn("auth_token", caught.exception.message)


class FakeMember(Member):
    """A member that reports the status that a test sets."""

    def __init__(self, address: Address, cluster: Cluster) -> None:
        super().__init__(address)
        self.cluster = cluster

    def status(self, headers: Mapping[str, str], limit_seconds: float = 2.0) -> dict[str, Any]:
        self.cluster.asked.append(str(self.address))
        if "Authorization" in headers:
            self.cluster.got_token.add(str(self.address))
        status = self.cluster.statuses.get(str(self.address))
        if status is None:
            raise UnavailableError("service_unavailable", "cannot connect", retryable=True)
        return status

    def is_healthy(self, headers: Mapping[str, str]) -> bool:
        return str(self.address) not in self.cluster.unhealthy


class Cluster:
    def __init__(self, *urls: str) -> None:
        self.asked: list[str] = []
        self.got_token: set[str] = set()
        self.unhealthy: set[str] = set()
        self.members = [{"id": f"node-{n}", "rest_address": url} for n, url in enumerate(urls)]
        self.statuses: dict[str, dict[str, Any] | None] = {url: self.status(f"node-{n}") for n, url in enumerate(urls)}

    def status(self, node: str, identity: str = "this") -> dict[str, Any]:
        return {"cluster_identity": identity, "node": node, "leader": "node-0", "members": self.members}


A, B, C = "http://a:1", "http://b:1", "http://c:1"


def busy(seconds: float) -> ManifestError:
    return error_of("rate_limit_exceeded", "Retry later.", retry_after_seconds=seconds)


class Choice(unittest.TestCase):
    def setUp(self) -> None:
        self.time = FakeClock()
        self.cluster = Cluster(A, B, C)

    def members(self, *urls: str, discover: bool = False) -> Members:
        return Members(
            lambda address: FakeMember(address, self.cluster),
            parse_addresses(urls),
            discover,
            lambda: {"Authorization": "Bearer t"},
            self.time.environment,
        )

    def order(self, members: Members) -> list[str]:
        return [str(known.address) for known in members._members]

    def test_clients_have_random_orders(self) -> None:
        firsts = {repr(ManifestClient([A, B, C])._calls.members.choose().address) for _ in range(200)}
        self.assertEqual(len(firsts), 3)

    def test_uses_the_first_member_that_works_and_returns_to_its_own_when_a_check_succeeds(self) -> None:
        members = self.members(A, B)
        own, other = members._members
        members.failed(own, self.time.now)
        self.assertIs(members.choose(), other)
        self.assertEqual(self.time.background, [], "it is left alone for 0.1 s")
        self.time.now += 0.11
        self.assertIs(members.choose(), other, "calls do not wait for the check")
        members.choose()
        self.assertEqual(len(self.time.background), 1)
        self.time.run_background()
        self.assertIs(members.choose(), own)

    def test_avoids_a_member_twice_as_long_after_each_failure_up_to_5_seconds(self) -> None:
        members = self.members(A)
        rests = []
        for _ in range(8):
            self.time.now += 100
            members.failed(members.choose(), self.time.now)
            rests.append(round(members.rest_seconds(members.choose()), 3))
        self.assertEqual(rests, [0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 5.0, 5.0])

    def test_asks_each_member_once_while_none_responds(self) -> None:
        members = self.members(A, B)
        down, isolated = members._members
        for known in (down, isolated, isolated, isolated):
            members.failed(known, self.time.now)
        self.assertIs(members.choose([down]), isolated)
        members.failed(down, self.time.now, busy(0.01))
        self.assertIs(members.choose([down]), down, "it responds, and the other one may hang")

    def test_calls_that_fail_together_are_one_failure(self) -> None:
        members = self.members(A)
        sent_at = self.time.now
        self.time.now += 1
        for _ in range(100):
            members.failed(members.choose(), sent_at)
        self.assertEqual(members.choose().failures, 1)

    def test_leaves_a_member_alone_for_as_long_as_it_asked(self) -> None:
        members = self.members(A)
        members.failed(members.choose(), self.time.now, busy(3.0))
        self.assertAlmostEqual(members.rest_seconds(members.choose()), 3.3)

    def test_leaves_no_member_alone_for_more_than_a_minute(self) -> None:
        members = self.members(A)
        members.failed(members.choose(), self.time.now, busy(86_400.0))
        self.assertAlmostEqual(members.rest_seconds(members.choose()), 66.0)

    def test_clients_that_were_asked_to_wait_return_at_different_times(self) -> None:
        rests = []
        for chance in (0.0, 0.5, 1.0):
            self.time = FakeClock(chance)
            members = self.members(A)
            members.failed(members.choose(), self.time.now, busy(30.0))
            rests.append(round(members.rest_seconds(members.choose()), 3))
        self.assertEqual(rests, [31.5, 32.25, 33.0])

    def test_a_call_begins_at_a_member_that_rejected_another_request_until_the_one_that_was_down_is_back(self) -> None:
        for error in (busy(5.0), error_of("unauthorized", "The token is wrong.")):
            with self.subTest(error.error_code):
                members = self.members(A, B)
                down, there = members._members
                members.failed(down, self.time.now)
                self.time.now += 1
                members.failed(there, self.time.now, error)
                self.assertIs(members.choose_first(), there)
                self.time.run_background()
                self.assertIs(members.choose_first(), down)

    def test_a_member_that_is_not_healthy_does_not_work_although_it_knows_the_leader(self) -> None:
        members = self.members(A, B)
        own, other = members._members
        members.failed(own, self.time.now)
        self.time.now += 1
        self.cluster.unhealthy.add(str(own.address))
        members.choose()
        self.time.run_background()
        self.assertIs(members.choose(), other)

    def test_only_given_addresses_get_the_token(self) -> None:
        members = self.members(A, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        for known in members._members[:2]:
            members.failed(known, self.time.now)
        self.time.now += 1
        members.choose()
        self.time.run_background()
        self.assertEqual([known.failures for known in members._members], [0, 0, 0])
        self.assertEqual(self.cluster.got_token, {A})

    def test_discovery_is_repeated_after_a_second_if_the_member_did_not_respond(self) -> None:
        status, self.cluster.statuses[A] = self.cluster.statuses[A], None
        members = self.members(A, discover=True)
        for _ in range(2):
            members.discover(members.choose())
            self.time.run_background()
        self.assertEqual(self.order(members), [A])
        self.cluster.statuses[A] = status
        self.time.now += 1
        members.discover(members.choose())
        self.time.run_background()
        self.assertEqual(sorted(self.order(members)), [A, B, C])

    def test_discovers_the_other_members_at_most_once_a_minute(self) -> None:
        members = self.members(A, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        self.assertEqual(sorted(self.order(members)), [A, B, C])
        asked = len(self.cluster.asked)
        members.discover(members.choose())
        self.assertEqual(self.time.background, [])
        self.time.now += 61
        self.cluster.members.pop()
        members.discover(members._members[0])
        self.time.run_background()
        self.assertEqual(sorted(self.order(members)), [A, B], "a member that left the cluster is forgotten")
        self.assertGreater(len(self.cluster.asked), asked)

    def test_finds_members_that_restarted_at_other_addresses_also_given_ones(self) -> None:
        members = self.members(A, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        given = next(known for known in members._members if known.is_given)
        members.failed(given, self.time.now)
        self.time.now += 3.1
        restarted = Cluster("http://a:2", "http://b:2", C)
        self.cluster.members, self.cluster.statuses = restarted.members, restarted.statuses
        members.discover(next(known for known in members._members if str(known.address) == C))
        self.time.run_background()
        self.assertEqual(sorted(self.order(members)), [A, "http://a:2", "http://b:2", C])

    def test_uses_a_discovered_address_only_if_it_is_the_expected_member_of_the_same_cluster(self) -> None:
        self.cluster.statuses[B] = self.cluster.status("node-1", identity="another")
        self.cluster.statuses[C] = self.cluster.status("node-0")
        members = self.members(A, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        self.assertEqual(self.order(members), [A])

    def test_discovers_no_members_behind_a_host_agent_with_an_environment(self) -> None:
        self.cluster.statuses[A] = {**self.cluster.status("node-0"), "agent_environment": "staging"}
        members = self.members(A, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        self.assertEqual(self.order(members), [A])

    def test_discovers_members_behind_a_host_agent_only_with_the_same_environment_of_its_own(self) -> None:
        self.cluster.statuses[A] = {**self.cluster.status("node-0"), "agent_environment": "staging"}
        for own, discovers in [("staging", True), ("production", False)]:
            with self.subTest(own), ManifestClient(A, environment=own) as client:
                members = self.members(A, discover=True)
                members.own_environment = client._calls.members.own_environment
                members.discover(members.choose())
                self.time.run_background()
                self.assertEqual(members.count > 1, discovers)

    def test_never_replaces_https_by_http(self) -> None:
        secure = "https://a:1"
        self.cluster.statuses[secure] = self.cluster.status("node-0")
        members = self.members(secure, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        self.assertEqual(self.order(members), [secure])

    def test_uses_a_loopback_address_only_if_a_loopback_address_is_given(self) -> None:
        local = "http://localhost:1"
        self.cluster.statuses[local] = self.cluster.status("node-0")
        members = self.members(A, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        self.assertNotIn(local, self.order(members))

    def test_warns_once_if_all_other_members_advertise_localhost(self) -> None:
        given = "http://node-0:8500"
        self.cluster = Cluster("http://localhost:8500", "http://localhost:8510")
        self.cluster.statuses[given] = self.cluster.status("node-0")
        members = self.members(given, discover=True)
        with self.assertLogs("chora_manifest_client", "WARNING") as logs:
            for _ in range(2):
                members.discover(members.choose())
                self.time.run_background()
                self.time.now += 61
        text = f"Only {given} is used: the other members give localhost as their address. Name all members in MANIFEST_URL."
        self.assertEqual([record.getMessage() for record in logs.records], [text])
        self.assertEqual(self.order(members), [given])

    def test_a_discovered_member_whose_address_belongs_to_another_cluster_now_is_forgotten(self) -> None:
        members = self.members(A, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        discovered = next(known for known in members._members if str(known.address) == B)
        members.failed(discovered, self.time.now)
        self.time.now += 1
        self.cluster.statuses[B] = self.cluster.status("node-1", identity="another")
        members.choose()
        self.time.run_background()
        self.assertNotIn(B, self.order(members))

    def test_a_discovered_address_does_not_lead_to_another_cluster(self) -> None:
        members = self.members(A, discover=True)
        members.discover(members.choose())
        self.time.run_background()
        discovered = next(known for known in members._members if str(known.address) == B)
        self.time.now += 61
        self.cluster.statuses[B] = {**self.cluster.status("node-1", identity="another"), "members": []}
        members.discover(discovered)
        self.time.run_background()
        self.assertIn(C, self.order(members))
        self.assertEqual(discovered.failures, 1)


if __name__ == "__main__":
    unittest.main()
