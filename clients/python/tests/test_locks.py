"""Locks and leaders: the shared cases at the test registry, and the failures that only a scripted member can show."""

import asyncio
import os
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable
from typing import Any, cast
from unittest import mock

import support
from patience import PATIENCE_SECONDS, await_that
from support.fake_registry import FakeRegistry
from support.forking import in_forked_child
from support.lock_cases import INTERFACES, LEASE_SECONDS, Base, Work
from support.scripted_server import Behaviour, Received, ScriptedServer, StaySilent, refuse, unused_url
from support.virtual_time import VirtualTime

from chora_manifest_client import (
    HeartbeatManager,
    LockLostError,
    ManifestClient,
    ManifestError,
    Term,
    UnavailableError,
    ValidationError,
    clock,
)
from chora_manifest_client.locks.grant import Grant
from chora_manifest_client.testing import TestRegistry


class AtTheTestRegistry(Base.LockCases):
    def setUp(self) -> None:
        self.registry = TestRegistry()
        self.addCleanup(self.registry.stop)
        self.urls = [self.registry.url]
        super().setUp()

    def test_a_waiting_claim_that_has_ended_claims_again(self) -> None:
        holder = self.client().lock(self.name, ttl=2 * LEASE_SECONDS).acquire()
        waiter = self.client().lock(self.name, ttl=LEASE_SECONDS, owner="b")
        threading.Thread(target=waiter.acquire, daemon=True).start()
        await_that(self.waiting)
        self.registry.advance(LEASE_SECONDS + 1)
        await_that(self.waiting)
        holder.release()
        await_that(lambda: waiter.held)

    def test_a_holder_learns_that_its_lease_has_ended(self) -> None:
        with self.assertRaisesRegex(LockLostError, "lease has ended"), self.operator.lock(self.name, ttl=LEASE_SECONDS) as lock:
            self.registry.advance(LEASE_SECONDS + 1)
            await_that(lambda: not lock.held)

    def test_an_outage_does_not_count_against_a_claim(self) -> None:
        self.operator.lock(self.name, ttl=30).acquire()
        with self.registry.outage():
            self.registry.advance(31)
        self.assertEqual(len(self.client().list_locks()), 1)

    def test_a_handover_that_is_not_confirmed_ends_after_unhealthy_after(self) -> None:
        ttl = {"remove_after": 1_200}
        for label, seconds in (("a", 200), ("b", 500)):
            more: Any = {"candidate": True, "confirms_handover": True, "ttl": {**ttl, "unhealthy_after": seconds}}
            self.operator.register(self.name, "1.0.0", INTERFACES, instance_id=label, **more)
        self.operator.set_maintenance(self.name, "a", draining=True)
        self.assertEqual(self.leaders(), [])
        self.registry.advance(201)
        self.assertEqual(self.leaders(), ["b"])

    def test_an_exception_of_the_block_is_not_replaced_by_the_loss(self) -> None:
        with self.assertRaises(KeyError), self.operator.lock(self.name, ttl=LEASE_SECONDS) as lock:
            self.operator.revoke_lock(self.name)
            await_that(lambda: not lock.held)
            raise KeyError()

    def test_closing_ends_a_wait(self) -> None:
        self.operator.lock(self.name).acquire()
        client = self.client()

        def close_when_waiting() -> None:
            await_that(self.waiting)
            client.close()

        threading.Thread(target=close_when_waiting).start()
        with self.assertRaisesRegex(ManifestError, "client_closed"), client.lock(self.name):
            self.fail("the lock is taken")
        await_that(lambda: not self.waiting())

    def test_a_program_that_ends_releases(self) -> None:
        program = f"from chora_manifest_client import *; ManifestClient({self.urls}).lock('job').acquire()"
        subprocess.run([sys.executable, "-c", program], check=True, cwd=support.PROJECT / "src", timeout=PATIENCE_SECONDS)
        self.assertEqual(self.operator.list_locks(), [])

    @unittest.skipUnless(hasattr(os, "fork"), "needs fork")
    def test_a_forked_child_neither_holds_nor_releases(self) -> None:
        leader = self.candidate("a", lead=Work("a", self.log))
        await_that(lambda: leader.is_leader)

        def child() -> None:
            assert not lock.held and not leader.is_leader and not leader.resign()
            lock.__exit__(None, None, None)
            self.stack.close()

        with self.operator.lock(self.name) as lock:
            self.assertEqual(in_forked_child(child), 0)
            self.assertEqual((len(self.operator.list_locks()), self.leaders(), leader.is_leader), (1, ["a"], True))

    def test_a_cancellation_by_the_program_survives_a_loss_at_the_same_time(self) -> None:
        async def hold() -> None:
            task: Any = asyncio.current_task()
            async with self.operator.lock_async(self.name, on_lost=lambda _: task.cancel()):
                await self.operator.revoke_lock_async(self.name)
                await asyncio.sleep(PATIENCE_SECONDS)

        self.assertRaises(asyncio.CancelledError, asyncio.run, hold())

    def test_a_lead_that_fails_makes_room_for_another_candidate(self) -> None:
        def fail(_: Term) -> None:
            raise KeyError()

        with self.assertLogs("chora_manifest_client", "ERROR"):
            self.candidate("a", lead=fail)
            second = self.candidate("b")
            await_that(lambda: second.is_leader)

    def test_an_instance_stays_the_leader_after_its_lead_has_returned(self) -> None:
        terms: list[Term] = []
        self.candidate("a", lead=terms.append)
        await_that(lambda: terms)
        self.candidate("b")
        self.assertEqual((self.leaders(), [term.held for term in terms]), (["a"], [True]))

    def test_a_lead_that_cannot_run_is_rejected_before_anything_is_registered(self) -> None:
        async def lead(_: Term) -> None:
            pass

        wrong: list[Any] = [{"lead": print}, {"lead": lead, "candidate": True}, {"lead": 3, "candidate": True}]
        for more in wrong:
            with self.assertRaises(ValidationError) as caught:
                self.operator.registered(self.name, "1.0.0", INTERFACES, **more)
            self.assertEqual(caught.exception.field, "lead")
        with self.assertRaisesRegex(ValidationError, "async def"):
            self.operator.registered_async(self.name, "1.0.0", INTERFACES, candidate=True, lead=Work("a", []))  # type: ignore

    def test_a_manager_with_lead_needs_a_decision_about_the_handover(self) -> None:
        self.operator.register(self.name, "1.0.0", INTERFACES, instance_id="a", candidate=True)
        with self.assertRaisesRegex(ValidationError, "confirms_handover=True"):
            HeartbeatManager(self.operator, self.name, "a", lead=print).start()
        self.candidate("b", lead=print, confirms_handover=False)

    def test_registering_a_kept_instance_again_keeps_the_safe_handover(self) -> None:
        client = cast(ManifestClient, self.candidate("a", lead=Work("a", self.log)).manager._client)
        ways: list[Any] = [{"candidate": True}, {}, {"candidate": True}, {"candidate": True, "confirms_handover": False}]
        for more in ways:
            client.register(self.name, "1.0.1", INTERFACES, instance_id="a", **more)
            self.assertEqual(client.get_service(self.name).get("confirms_handover"), more.get("candidate"))

    def test_an_async_term_is_awaited_like_an_async_lock(self) -> None:
        results: list[bool] = []

        async def lead(term: Any) -> None:
            results.append(await term.wait_lost(0))

        async def main() -> None:
            async with self.operator.registered_async(self.name, "1.0.0", INTERFACES, candidate=True, lead=lead):
                await asyncio.to_thread(await_that, lambda: results)

        asyncio.run(main())
        self.assertEqual(results, [False])

    def assert_lead_can_step_down(self, step_down: Callable[[Any, Term], object]) -> None:
        may_step_down = threading.Event()

        def lead(term: Term) -> None:
            may_step_down.wait(PATIENCE_SECONDS)
            step_down(first, term)
            self.log.append(f"held: {term.held}, leaders: {self.leaders()}")

        first = self.candidate("a", lead=lead)
        await_that(lambda: first.is_leader)
        self.candidate("b", lead=Work("b", self.log))
        may_step_down.set()
        await_that(lambda: len(self.log) == 2)
        self.assertEqual(self.log, ["held: False, leaders: ['a']", "b begins"])

    def test_a_stop_inside_lead_hands_over_after_lead(self) -> None:
        self.assert_lead_can_step_down(lambda first, _: first.manager.stop())
        self.assertEqual(len(self.operator.get_instances(self.name)), 1)

    def test_a_deregistration_inside_lead_hands_over_after_lead(self) -> None:
        self.assert_lead_can_step_down(lambda first, _: cast(Any, first.manager._client).deregister(self.name, "a"))
        self.assertEqual(len(self.operator.get_instances(self.name)), 1)

    def test_a_resignation_inside_lead_hands_over_after_lead(self) -> None:
        self.assert_lead_can_step_down(
            lambda first, term: cast(Any, first.manager._client).resign(self.name, "a", term.fencing_token)
        )

    def test_a_blocking_deregistration_on_the_event_loop_hands_over_after_lead(self) -> None:
        async def lead(_: object) -> None:
            self.log.append("a begins")
            try:
                await asyncio.Event().wait()
            finally:
                self.log.append(f"leaders: {self.leaders()}")

        async def main() -> None:
            client = self.client()
            async with client.registered_async(self.name, "1.0.0", INTERFACES, instance_id="a", candidate=True, lead=lead):
                await asyncio.to_thread(await_that, lambda: self.log)
                self.candidate("b", lead=Work("b", self.log))
                client.deregister(self.name, "a")
                await asyncio.to_thread(await_that, lambda: len(self.log) == 3)

        asyncio.run(main())
        self.assertEqual(self.log, ["a begins", "leaders: ['a']", "b begins"])


class Deadline(unittest.TestCase):
    def test_counts_from_the_sending_and_a_late_response_revives_nothing(self) -> None:
        now = [0.0]
        grant = Grant("the lock", 7, 10, 0, lambda: now[0])
        now[0] = 7
        grant.extend(sent_at=3)
        now[0] = 10.9
        self.assertTrue(grant.held)
        now[0] = 11
        grant.extend(sent_at=10)
        self.assertFalse(grant.held)


class WithFailingMembers(unittest.TestCase):
    def setUp(self) -> None:
        self.time = VirtualTime(self)
        self.registry = FakeRegistry(heartbeat_interval=10)
        self.addCleanup(self.registry.stop)
        # The leases of the registry follow the time of day.
        self.enterContext(mock.patch.object(clock, "now", lambda: 1e9 + self.time.now))

    def client(self, *more_urls: str) -> ManifestClient:
        client = ManifestClient([self.registry.url, *more_urls], timeout=600, environment=self.time.environment)
        self.addCleanup(client.close)
        return client

    def test_a_holder_counts_from_the_time_at_which_it_sent_the_request(self) -> None:
        def delay(request: Received) -> None:
            self.time.now = max(self.time.now, 20)

        self.registry.instead = delay
        lock = self.client().lock("job", ttl=100).acquire()
        self.registry.instead = lambda _: refuse(503, "service_unavailable", retryable=True, retry_after="600")
        self.time.now = 75
        self.assertTrue(lock.held)
        self.time.now = 80
        self.assertFalse(lock.held)
        self.registry.instead = None

    def test_a_paused_leader_knows_at_once_that_its_term_is_over_and_leads_again_after_a_heartbeat(self) -> None:
        log: list[str] = []
        with self.client().registered("job", "1.0.0", INTERFACES, candidate=True, lead=Work("a", log)) as instance:
            await_that(lambda: log)
            self.registry.instead = lambda _: refuse(503, "service_unavailable")
            self.time.now = 24
            self.assertFalse(instance.is_leader)
            self.registry.instead = None
            await_that(lambda: len(log) == 4)
            self.assertEqual(log, ["a begins", "a is told", "a ends", "a begins"])

    def assert_renews_elsewhere_and_then_gives_up(self, hold: Callable[[ManifestClient], Callable[[], bool]]) -> None:
        """``hold`` gets a grant with a lease of 2 s, and returns a function that says whether the grant holds."""
        held_at_renewals: list[bool] = []

        def is_renewal(request: Received) -> bool:
            return request.method == "PUT" and "/heartbeat" in request.path

        def respond(request: Received) -> Behaviour:
            if is_renewal(request):
                if len(held_at_renewals) == 2:
                    return StaySilent()
                held_at_renewals.append(is_held())
            return self.registry.api.respond(request.method, request.path, request.headers, request.body)

        other = self.enterContext(ScriptedServer(respond))
        is_held = hold(self.client(other.url))
        self.registry.instead = lambda request: StaySilent() if is_renewal(request) else None
        self.time.skip_waits_of(lambda thread: thread.name.startswith(("lock-job", "heartbeat-")) and is_held())
        await_that(lambda: not is_held())
        self.assertEqual(held_at_renewals, [True, True])

    def test_the_renewals_of_a_lock_move_to_another_member_in_time_and_a_holder_without_members_gives_up(self) -> None:
        def hold(client: ManifestClient) -> Callable[[], bool]:
            lock = client.lock("job", ttl=2).acquire()
            return lambda: lock.held

        self.assert_renews_elsewhere_and_then_gives_up(hold)

    def test_the_renewals_of_a_term_move_to_another_member_in_time_and_a_leader_without_members_gives_up(self) -> None:
        def hold(client: ManifestClient) -> Callable[[], bool]:
            ttl = {"heartbeat_interval": 1.9, "unhealthy_after": 2}
            terms: list[Term] = []
            self.enterContext(client.registered("job", "1.0.0", INTERFACES, ttl=ttl, candidate=True, lead=terms.append))
            await_that(lambda: terms)
            return lambda: terms[0].held

        self.assert_renews_elsewhere_and_then_gives_up(hold)

    def test_a_first_request_without_members_fails_like_any_other_call(self) -> None:
        async def acquire(wait: float | None) -> None:
            await asyncio.wait_for(client.lock_async("job", wait=wait).acquire(), PATIENCE_SECONDS)

        with ManifestClient(unused_url(), retries=0, timeout=0.2) as client:
            for wait in (None, 600, 0):
                self.assertRaises(UnavailableError, asyncio.run, acquire(wait))
            self.assertRaises(UnavailableError, client.lock("job").acquire)

    def test_a_member_without_locks_is_not_taken_for_a_claim_that_has_ended(self) -> None:
        self.registry.instead = lambda _: refuse(404, "not_found", field="path")
        with self.assertRaisesRegex(ManifestError, "not_found"):
            self.client().lock("job").acquire()


if __name__ == "__main__":
    unittest.main()
