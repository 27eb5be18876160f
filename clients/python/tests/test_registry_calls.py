"""Calls that are repeated at other members, within one time limit, and without adding load to an overloaded registry."""

import socket
import unittest
from typing import Any
from unittest import mock

import support  # noqa: F401
from support.fake_clock import FakeClock
from support.scripted_server import INDEX, HangUp, Respond, ScriptedServer, StaySilent, refuse, unused_url
from support.virtual_time import VirtualTime

from chora_manifest_client import (
    ManifestClient,
    ManifestError,
    OutcomeUnknownError,
    RateLimitError,
    ServiceNotFoundError,
    UnavailableError,
)
from chora_manifest_client.address import parse_addresses
from chora_manifest_client.member import Request
from chora_manifest_client.registry_calls import RegistryCalls
from chora_manifest_client.testing import TestRegistry

READ = Request("GET", "/v1/services")
WRITE = Request("POST", "/v1/services", body=b'{"name":"s"}')
REMOVAL = Request("DELETE", "/v1/services/s/s-1")
UNAVAILABLE = refuse(503, "service_unavailable", retryable=True)
OVERLOADED = refuse(503, "service_unavailable", retryable=True, retry_after="1")
NOT_FOUND = refuse(404, "service_not_found")


class Retries(unittest.TestCase):
    def setUp(self) -> None:
        self.time = FakeClock()

    def server(self, *behaviours: Any) -> ScriptedServer:
        server = ScriptedServer(*behaviours)
        self.addCleanup(server.stop)
        return server

    def test_reports_the_refusal_of_a_proxy_after_trying_the_other_members(self) -> None:
        for status, code in [(401, "unauthorized"), (403, "forbidden"), (407, "unauthorized"), (413, "payload_too_large")]:
            proxies = [self.server(Respond(status, raw=b"<html>")) for _ in range(2)]
            with self.subTest(status), self.assertRaisesRegex(ManifestError, "A proxy refused the request") as caught:
                self.calls(*(proxy.url for proxy in proxies)).call(READ)
            self.assertEqual((caught.exception.error_code, caught.exception.retryable), (code, False))
            self.assertIn(proxies[1].url, str(caught.exception))

    def calls(self, *urls: str, retries: int = 3, timeout: float = 30.0) -> RegistryCalls:
        """A client that begins with the first URL, and whose pauses take no time."""
        calls = RegistryCalls(parse_addresses(urls), None, timeout, retries, False, environment=self.time.environment)
        self.addCleanup(calls.close)
        return calls

    def test_a_member_that_cannot_serve_the_call_is_asked_again_with_the_same_request_id(self) -> None:
        for status, code in [(503, "service_unavailable"), (504, "outcome_unknown")]:
            with self.subTest(code):
                server = self.server(refuse(status, code, retryable=True), Respond(200, ["ok"]))
                self.assertEqual(self.calls(server.url).call(READ).content, ["ok"])
                self.assertEqual(len({request.headers["x-request-id"] for request in server.received}), 1)

    def test_a_change_is_repeated_with_the_same_idempotency_key(self) -> None:
        for method in ("PATCH", "DELETE"):
            server = self.server(UNAVAILABLE, Respond(200, {}), Respond(200, {}))
            calls = self.calls(server.url)
            for _ in range(2):
                calls.call(Request(method, "/v1/services/s/s-1"))
            first, repeated, other = [request.headers["idempotency-key"] for request in server.received]
            self.assertEqual(first, repeated)
            self.assertNotEqual(first, other)

    def test_a_long_wait_that_a_member_asked_for_ends_when_it_works_again(self) -> None:
        overloaded = refuse(503, "service_unavailable", retryable=True, retry_after="60")
        calls = self.calls(self.server(overloaded, Respond(200, []), UNAVAILABLE, Respond(200, [])).url)
        self.assertRaises(UnavailableError, calls.call, READ)
        for _ in range(2):
            self.assertEqual(calls.call(READ).content, [])

    def test_the_last_member_is_asked_before_one_that_has_passed_its_check_since(self) -> None:
        def reject(_: Any) -> Respond:
            for known in calls.members._members:
                calls.members.worked(known)
            return refuse(401, "unauthorized")

        calls = self.calls(self.server(reject).url, self.server(reject).url, self.server(Respond(200, [])).url)
        self.assertEqual(calls.call(READ).content, [])

    def test_a_proxy_without_its_registry_is_asked_again(self) -> None:
        server = self.server(*[Respond(status, raw=b"<html>") for status in (500, 502, 503)], Respond(200, []))
        self.assertEqual(self.calls(server.url).call(READ).content, [])

    def test_a_write_may_have_happened_if_a_proxy_reports_an_error_of_its_own(self) -> None:
        with self.assertRaises(OutcomeUnknownError):
            self.calls(self.server(Respond(500, raw=b"<html>")).url, retries=0).call(WRITE)

    def test_reports_the_limit_of_a_proxy(self) -> None:
        with self.assertRaises(RateLimitError) as caught:
            self.calls(self.server(Respond(429, headers={"Retry-After": "3"}, raw=b"")).url).call(READ)
        self.assertEqual((caught.exception.retryable, caught.exception.retry_after_seconds), (True, 3.0))

    def test_fails_after_all_retries_with_growing_pauses(self) -> None:
        for retries in (0, 3):
            server = self.server(UNAVAILABLE)
            with self.assertRaises(UnavailableError) as caught:
                self.calls(server.url, retries=retries).call(READ)
            self.assertEqual(len(server.received), retries + 1)
            self.assertTrue(caught.exception.retryable)
        self.assertEqual([round(each, 3) for each in self.time.sleeps], [0.1, 0.2, 0.4])

    def test_an_error_of_the_registry_is_raised_at_once(self) -> None:
        limited = refuse(429, "rate_limit_exceeded", retryable=True, retry_after="2")
        for error in (refuse(400, "validation_error"), limited, refuse(500, "internal_error", retryable=True)):
            server, other = self.server(error), self.server()
            with self.assertRaises(ManifestError) as caught:
                self.calls(server.url, other.url).call(READ)
            self.assertEqual(len(server.received) + len(other.received), 1)
            if error is limited:
                self.assertIsInstance(caught.exception, RateLimitError)
                self.assertEqual(caught.exception.retry_after_seconds, 2.0)

    def test_the_next_member_is_asked_at_once(self) -> None:
        for first in [UNAVAILABLE, OVERLOADED, HangUp(), HangUp(after_half_of=b'["x"]')]:
            with self.subTest(first):
                server, other = self.server(first), self.server(Respond(200, ["other"]))
                self.assertEqual(self.calls(server.url, other.url).call(READ).content, ["other"])
        other = self.server(Respond(200, ["other"]))
        self.assertEqual(self.calls(unused_url(), other.url).call(READ).content, ["other"])
        self.assertEqual(self.time.sleeps, [])

    def test_waits_as_long_as_an_overloaded_registry_asks(self) -> None:
        server = self.server(refuse(503, "service_unavailable", retryable=True, retry_after="4"), Respond(200, []))
        self.calls(server.url).call(READ)
        self.assertEqual([round(each, 3) for each in self.time.sleeps], [4.4])

    def test_fails_at_once_if_the_registry_asks_for_more_time_than_the_call_has(self) -> None:
        server = self.server(refuse(503, "service_unavailable", retryable=True, retry_after="31"))
        with self.assertRaises(UnavailableError) as caught:
            self.calls(server.url, timeout=30.0).call(READ)
        self.assertEqual(caught.exception.retry_after_seconds, 31.0)
        self.assertEqual((len(server.received), self.time.sleeps), (1, []))

    def test_an_overloaded_registry_gets_few_retries(self) -> None:
        servers = [self.server(OVERLOADED) for _ in range(3)]
        calls = self.calls(*(server.url for server in servers))
        for _ in range(100):
            with self.assertRaises(UnavailableError):
                calls.call(READ)
        # Two members are asked at once when the first fails; the rest is the retry budget of ten.
        self.assertEqual(sum(len(server.received) for server in servers), 100 + 2 + 10)

    def test_a_tenth_of_the_calls_may_be_retried(self) -> None:
        failing = True
        server = self.server(lambda _: OVERLOADED if failing else Respond(200, []))
        calls = self.calls(server.url, retries=100, timeout=1_000)
        with self.assertRaises(UnavailableError):
            calls.call(READ)
        self.assertEqual(len(server.received), 11)
        failing = False
        for _ in range(21):
            calls.call(READ)
        failing = True
        server.received.clear()
        with self.assertRaises(UnavailableError):
            calls.call(READ)
        self.assertEqual(len(server.received), 3)

    def test_a_member_that_hangs_gets_half_of_the_time(self) -> None:
        time = VirtualTime(self)
        silent, good = self.server(StaySilent()), self.server(Respond(200, ["good"]))
        calls = RegistryCalls(parse_addresses([silent.url, good.url]), None, 2.0, 0, False, environment=time.environment)
        self.addCleanup(calls.close)
        self.assertEqual(calls.call(READ).content, ["good"])
        self.assertEqual(time.now, 1)

    def test_a_call_ends_within_its_timeout_if_no_member_responds(self) -> None:
        time = VirtualTime(self)
        urls = [self.server(StaySilent()).url for _ in range(3)]
        with ManifestClient(urls, timeout=1.5, retries=9, environment=time.environment) as client:
            with self.assertRaises(UnavailableError):
                client.get_service("s")
        self.assertAlmostEqual(time.now, 1.5, delta=0.01)

    def test_a_write_on_a_kept_connection_may_have_happened_if_the_member_is_gone_now(self) -> None:
        def die(_: Any) -> HangUp:
            server.stop_listening()
            return HangUp()

        server = self.server(Respond(200, []), die)
        calls = self.calls(server.url, retries=0)
        calls.call(READ)
        with self.assertRaises(OutcomeUnknownError):
            calls.call(WRITE)

    def test_only_a_write_that_was_sent_has_an_unknown_outcome(self) -> None:
        down = unused_url()
        with self.assertRaises(OutcomeUnknownError):
            self.calls(self.server(HangUp()).url, down, retries=1).call(WRITE)
        cases: list[Any] = [
            (self.calls(self.server(HangUp()).url), READ),
            (self.calls(down), WRITE),
            (self.calls(self.server(UNAVAILABLE).url), WRITE),
        ]
        for calls, request in cases:
            with self.assertRaises(UnavailableError) as caught:
                calls.call(request)
            self.assertNotIsInstance(caught.exception, OutcomeUnknownError)

    def test_a_removal_without_a_response_is_done_if_the_next_attempt_finds_nothing(self) -> None:
        for lost in [HangUp(), refuse(504, "outcome_unknown", retryable=True), Respond(502, raw=b"")]:
            with self.subTest(lost):
                self.assertIsNone(self.calls(self.server(lost, NOT_FOUND).url).call(REMOVAL).content)

    def test_a_removal_that_cannot_have_happened_is_not_done(self) -> None:
        with self.assertRaises(ServiceNotFoundError):
            self.calls(self.server(UNAVAILABLE, NOT_FOUND).url).call(REMOVAL)
        with self.assertRaises(ServiceNotFoundError):
            self.calls(unused_url(), self.server(NOT_FOUND).url).call(REMOVAL)

    def test_a_removal_on_a_connection_that_broke_is_done_if_the_next_attempt_finds_nothing(self) -> None:
        calls = self.calls(self.server(Respond(200, []), HangUp(), NOT_FOUND).url, retries=0)
        calls.call(READ)
        self.assertIsNone(calls.call(REMOVAL).content)

    def test_a_read_that_finds_nothing_is_an_error(self) -> None:
        with self.assertRaises(ServiceNotFoundError):
            self.calls(self.server(HangUp(), NOT_FOUND).url).call(READ)

    def test_the_second_call_finds_the_other_members(self) -> None:
        server = self.server(Respond(200, []))
        calls = RegistryCalls(parse_addresses(server.url), environment=self.time.environment)
        self.addCleanup(calls.close)
        calls.call(READ)
        self.assertEqual(self.time.background, [])
        calls.call(READ)
        self.assertEqual(len(self.time.background), 1)

    def test_a_function_provides_the_token_of_each_request(self) -> None:
        tokens = iter(["one", "two"])
        server = self.server(Respond(204))
        with ManifestClient(server.url, auth_token=lambda: next(tokens)) as client:
            client.heartbeat("s", "s-1")
            client.heartbeat("s", "s-1")
        self.assertEqual([each.headers["authorization"] for each in server.received], ["Bearer one", "Bearer two"])

    def test_a_gateway_that_requires_the_token_for_all_requests_is_used_again_after_a_failure(self) -> None:
        for cluster_status in [Respond(200, {"members": [], "leader": "node-1"}), refuse(403, "forbidden")]:
            with self.subTest(cluster_status):
                responses = iter([UNAVAILABLE])

                def gateway(request: Any) -> Respond:
                    if request.headers.get("authorization") != "Bearer t":
                        return refuse(401, "unauthorized")
                    return cluster_status if request.path == "/v1/cluster" else next(responses, Respond(200, ["own"]))

                own, other = self.server(gateway), self.server(Respond(200, ["other"]))
                addresses = parse_addresses([own.url, other.url])
                calls = RegistryCalls(addresses, "t", discover=False, environment=self.time.environment)
                self.addCleanup(calls.close)
                self.assertEqual(calls.call(READ).content, ["other"])
                self.time.now += 1
                calls.call(READ)
                self.time.run_background()
                self.assertEqual(calls.call(READ).content, ["own"])

    def test_a_path_that_a_proxy_does_not_know_is_requested_from_the_other_members(self) -> None:
        proxy, other = self.server(Respond(404, raw=b"<html>")), self.server(Respond(200, ["other"]))
        self.assertEqual(self.calls(proxy.url, other.url).call(READ).content, ["other"])
        with self.assertRaises(ManifestError) as caught:
            self.calls(proxy.url, proxy.url + "/x").call(READ)
        self.assertEqual(caught.exception.error_code, "not_found")

    def test_reads_need_no_token(self) -> None:
        def fail() -> str:
            raise RuntimeError("the vault is sealed")

        server = self.server(Respond(200, []))
        with ManifestClient(server.url, auth_token=fail) as client:
            with self.assertLogs("chora_manifest_client", "WARNING") as logged:
                for _ in range(2):
                    client._calls.call(READ)
            with self.assertRaisesRegex(RuntimeError, "the vault is sealed"):
                client._calls.call(WRITE)
        self.assertEqual(len(logged.output), 1)
        self.assertEqual([request.method for request in server.received], ["GET"] * 2)

    def test_a_read_that_needs_the_token_reports_that_the_function_failed(self) -> None:
        calls = RegistryCalls(parse_addresses(self.server(refuse(401, "unauthorized")).url), lambda: "a b")
        self.addCleanup(calls.close)
        with self.assertLogs("chora_manifest_client", "WARNING"):
            with self.assertRaisesRegex(UnavailableError, "auth_token failed"):
                calls.call(READ)

    def test_the_line_break_at_the_end_of_a_token_is_removed(self) -> None:
        server = self.server(Respond(204))
        with ManifestClient(server.url, auth_token=lambda: "t\n") as client:
            client.heartbeat("s", "s-1")
        self.assertEqual(server.received[0].headers["authorization"], "Bearer t")


class OneNameForAllMembers(unittest.TestCase):
    """As that of a headless service in Kubernetes."""

    def test_a_hung_member_behind_the_name_costs_half_of_the_time_and_is_avoided_afterwards(self) -> None:
        time = VirtualTime(self)
        with ScriptedServer(StaySilent()) as hung, ScriptedServer(Respond(200, [], INDEX)) as good:
            addresses = [
                (socket.AF_INET, socket.SOCK_STREAM, 6, "", ("127.0.0.1", server.port)) for server in (hung, good)
            ]
            with mock.patch.object(socket, "getaddrinfo", lambda *_, **__: addresses):
                with ManifestClient("http://manifest.test:8500", timeout=2.0, environment=time.environment) as client:
                    for _ in range(3):
                        self.assertEqual(client.list_services(), [])
                    self.assertAlmostEqual(time.now, 1, delta=0.2)
            self.assertEqual(len(hung.received), 1)

    def test_a_watch_avoids_a_hung_member_behind_the_name(self) -> None:
        time = VirtualTime(self)
        time.skip_waits_of()
        with ScriptedServer(StaySilent()) as hung, TestRegistry() as registry:
            ports = (hung.port, int(registry.url.rpartition(":")[2]))
            addresses = [(socket.AF_INET, socket.SOCK_STREAM, 6, "", ("127.0.0.1", port)) for port in ports]
            with mock.patch.object(socket, "getaddrinfo", lambda *_, **__: addresses):
                with ManifestClient("http://localhost:8500", timeout=1.0, environment=time.environment) as client:
                    with client.watch(patience=5) as watch:
                        self.assertIsNotNone(watch.revision)


if __name__ == "__main__":
    unittest.main()
