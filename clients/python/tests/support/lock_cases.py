"""What locks and leaders do through the client. The same cases run against the test registry and against real members."""

import asyncio
import queue
import secrets
import threading
import unittest
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any, cast
from unittest import mock

from patience import PATIENCE_SECONDS, await_that

from chora_manifest_client import (
    AsyncTerm,
    LockBusyError,
    LockLostError,
    ManifestClient,
    ManifestError,
    RegisteredInstance,
    Term,
    ValidationError,
)
from chora_manifest_client.locks import claim

INTERFACES = {"CLI": "worker"}

#: The first renewal is due later than a test waits, so a test fails if something happens only with the next renewal.
LEASE_SECONDS = 600
LONG_TTL = {"heartbeat_interval": 200, "unhealthy_after": LEASE_SECONDS, "remove_after": 1_200}


class Work:
    """A ``lead`` function that logs its terms, and that takes as long to stop as the test wants."""

    def __init__(self, label: str, log: list[str]) -> None:
        self.may_stop = threading.Event()
        self.may_stop.set()
        self._label, self._log = label, log

    def __call__(self, term: Term) -> None:
        self._log.append(f"{self._label} begins")
        term.wait_lost()
        self._log.append(f"{self._label} is told")
        self.may_stop.wait(PATIENCE_SECONDS)
        self._log.append(f"{self._label} ends")


class Base:
    """This class hides the cases from the discovery of tests, which should run only their subclasses."""

    class LockCases(unittest.TestCase):
        urls: list[str]

        def setUp(self) -> None:
            self.name = f"job-{secrets.token_hex(4)}"
            # Only news may end a long poll within the time that a test waits.
            self.enterContext(mock.patch.object(claim, "_POLL_SECONDS", 200))
            self.stack = ExitStack()
            self.addCleanup(self.stack.close)
            self.operator = self.client()
            self.log: list[str] = []

        def client(self) -> ManifestClient:
            return self.stack.enter_context(ManifestClient(self.urls))

        def waiting(self) -> list[str]:
            return [owner for lock in self.operator.list_locks(name=self.name) for owner in lock["next"]]

        def leaders(self) -> list[str]:
            return [record["id"] for record in self.operator.get_instances(self.name, leader=True)]

        def candidate(self, label: str, **more: Any) -> RegisteredInstance:
            more = {"instance_id": label, "candidate": True, "ttl": LONG_TTL, **more}
            block = self.client().registered(self.name, "1.0.0", INTERFACES, **more)
            return self.stack.enter_context(block)

        def two_candidates(self) -> tuple[RegisteredInstance, Work, RegisteredInstance]:
            work = Work("a", self.log)
            first = self.candidate("a", lead=work)
            self.stack.callback(work.may_stop.set)
            await_that(lambda: self.log == ["a begins"])
            return first, work, self.candidate("b", lead=Work("b", self.log))

        def test_waiting_clients_get_the_lock_in_order_with_growing_tokens(self) -> None:
            grants: list[tuple[str, int]] = []

            def take(owner: str) -> None:
                with self.operator.lock(self.name, owner=owner, ttl=LEASE_SECONDS) as lock:
                    grants.append((owner, lock.fencing_token))

            with self.client().lock(self.name, owner="a", ttl=LEASE_SECONDS) as first:
                grants.append(("a", first.fencing_token))
                for owner in "bcd":
                    threading.Thread(target=take, args=(owner,), daemon=True).start()
                    await_that(lambda: owner in self.waiting())
                [listed] = self.operator.list_locks(name=self.name)
                self.assertEqual((listed["holder"]["fencing_token"], listed["waiting"]), (first.fencing_token, 3))
                self.assertTrue(first.held)
            self.assertFalse(first.held)
            await_that(lambda: not self.operator.list_locks(name=self.name))
            self.assertEqual([owner for owner, _ in grants], list("abcd"))
            self.assertEqual([token for _, token in grants], sorted({token for _, token in grants}))

        def test_a_busy_lock_names_its_holder_and_leaves_no_claim(self) -> None:
            with self.client().lock(self.name, owner="a", ttl=LEASE_SECONDS, wait=0):
                for wait in (0, 0.05):
                    with self.assertRaises(LockBusyError) as caught:
                        self.operator.lock(self.name, wait=wait).acquire()
                    self.assertEqual((caught.exception.details["holder"], self.waiting()), ("a", []))
                with self.operator.lock(self.name, wait=0, environment="staging"):
                    self.assertEqual(len(self.operator.list_locks(name=self.name, environment="staging")), 1)

        def test_a_revoked_holder_is_told_and_the_next_waits_for_the_end_of_its_block(self) -> None:
            losses: queue.SimpleQueue[LockLostError] = queue.SimpleQueue()
            successor = self.client().lock(self.name, owner="b", ttl=LEASE_SECONDS)
            with self.assertRaisesRegex(LockLostError, "revoked by 127.0.0.1"):
                with self.client().lock(self.name, ttl=LEASE_SECONDS, on_lost=losses.put) as lock:
                    threading.Thread(target=successor.acquire, daemon=True).start()
                    await_that(self.waiting)
                    with self.assertRaisesRegex(ManifestError, "has the fencing token"):
                        self.operator.revoke_lock(self.name, fencing_token=lock.fencing_token + 1)
                    revoked = self.operator.revoke_lock(self.name, fencing_token=lock.fencing_token)
                    self.assertTrue(revoked["holder"]["revoked"])
                    self.assertTrue(lock.wait_lost(PATIENCE_SECONDS))
                    self.assertEqual(losses.get(timeout=PATIENCE_SECONDS).error_code, "lock_lost")
                    self.assertRaises(LockLostError, lock.check)
                    self.assertEqual(self.waiting(), ["b"])
            await_that(lambda: successor.held)

        def test_revoking_a_free_lock_is_an_error_that_blames_no_member(self) -> None:
            with self.assertRaises(ManifestError) as caught:
                self.operator.revoke_lock(self.name)
            self.assertEqual(caught.exception.error_code, "not_found")
            self.assertEqual({known.failures for known in self.operator._calls.members._members}, {0})

        def test_wrong_arguments_name_their_field(self) -> None:
            wrong: list[tuple[str, Any]] = [("ttl", 1), ("ttl", "5"), ("environment", "moon"), ("owner", ""), ("wait", -1)]
            wrong += [("on_lost", 3), ("ttl", float("nan"))]
            for field, value in wrong:
                with self.subTest(field), self.assertRaises(ValidationError) as caught:
                    self.operator.lock(self.name, **{field: value}).acquire()
                self.assertEqual(caught.exception.field, field)

        def test_closing_the_client_releases_but_not_before_a_block_has_ended(self) -> None:
            client = self.client()
            client.lock(self.name).acquire()
            client.close()
            self.assertEqual(self.operator.list_locks(name=self.name), [])
            client = self.client()
            with self.assertRaisesRegex(LockLostError, "closed"), client.lock(self.name) as lock:
                client.close()
                self.assertEqual((lock.held, len(self.operator.list_locks(name=self.name))), (False, 1))
            self.assertEqual(self.operator.list_locks(name=self.name), [])

        def test_a_loss_cancels_an_async_body_and_a_cancelled_waiter_leaves_the_queue(self) -> None:
            async def main() -> None:
                client = self.client()
                with self.assertRaises(LockLostError):
                    async with client.lock_async(self.name, ttl=LEASE_SECONDS):
                        waiter = asyncio.ensure_future(client.lock_async(self.name, owner="b").acquire())
                        await asyncio.to_thread(await_that, self.waiting)
                        waiter.cancel()
                        await asyncio.wait([waiter])
                        self.assertEqual(self.waiting(), [])
                        await client.revoke_lock_async(self.name)
                        await asyncio.sleep(PATIENCE_SECONDS)
                        self.fail("the body was not cancelled")
                self.assertEqual(await client.list_locks_async(name=self.name), [])

            asyncio.run(main())

        def assert_hands_over_after_the_work(self, cause: Callable[[RegisteredInstance], object]) -> None:
            first, work, second = self.two_candidates()
            token = first.leader_token
            self.assertEqual((self.leaders(), second.is_leader), (["a"], False))
            work.may_stop.clear()
            causing = threading.Thread(target=cause, args=(first,), daemon=True)
            causing.start()
            await_that(lambda: "a is told" in self.log)
            # These requests give a client that does not wait the time to hand over.
            for _ in range(10):
                self.assertNotIn("b", self.leaders())
            self.assertFalse(first.is_leader)
            work.may_stop.set()
            await_that(lambda: "b begins" in self.log)
            causing.join()
            self.assertEqual(self.log, ["a begins", "a is told", "a ends", "b begins"])
            self.assertGreater(second.leader_token or 0, token or 0)

        def test_a_drained_leader_stops_before_the_next_begins(self) -> None:
            self.assert_hands_over_after_the_work(lambda _: self.operator.set_maintenance(self.name, "a", draining=True))

        def test_a_leader_that_an_operator_removes_stops_before_the_next_begins(self) -> None:
            self.assert_hands_over_after_the_work(lambda _: self.operator.deregister(self.name, "a"))

        def test_a_resigning_leader_stops_before_the_next_begins(self) -> None:
            self.assert_hands_over_after_the_work(lambda first: first.resign())

        def test_a_leader_that_leaves_its_block_stops_before_the_next_begins(self) -> None:
            self.assert_hands_over_after_the_work(lambda first: first.manager.stop())

        def test_a_leader_that_only_stops_its_heartbeats_stops_before_the_next_begins(self) -> None:
            self.assert_hands_over_after_the_work(lambda first: first.manager.stop(deregister=False))

        def test_a_leader_that_its_own_client_deregisters_stops_before_the_next_begins(self) -> None:
            self.assert_hands_over_after_the_work(lambda first: cast(Any, first.manager._client).deregister(self.name, "a"))

        def test_a_leader_whose_client_is_closed_stops_before_the_next_begins(self) -> None:
            self.assert_hands_over_after_the_work(lambda first: cast(Any, first.manager._client).close())

        def test_a_candidate_that_stops_at_once_hands_over(self) -> None:
            self.candidate("a").manager.stop()
            self.operator.register(self.name, "1.0.0", INTERFACES, instance_id="b", candidate=True, confirms_handover=True)
            token = self.operator.heartbeat(self.name, "b") or 0
            self.assertEqual(self.leaders(), ["b"])
            self.operator.deregister(self.name, "b")
            results = [self.operator.resign(self.name, "b", token, stopped=each) for each in (False, True)]
            self.assertEqual(results, [False, True])

        def test_a_candidate_that_is_elected_while_it_stops_hands_over(self) -> None:
            first, _, second = self.two_candidates()
            self.candidate("c")
            leases = second.manager._client._leases
            delete = leases._delete

            def delete_after_the_election(*request: Any) -> None:
                patch.stop()
                first.manager.stop()
                self.assertEqual(self.leaders(), ["b"])
                delete(*request)

            patch = mock.patch.object(leases, "_delete", delete_after_the_election)
            patch.start()
            second.manager.stop()
            self.assertEqual(self.leaders(), ["c"])

        def test_the_only_candidate_leads_again_with_a_new_token_after_it_has_resigned(self) -> None:
            only = self.candidate("a")
            await_that(lambda: only.is_leader)
            token = only.leader_token or 0
            self.assertTrue(only.resign())
            await_that(lambda: (only.leader_token or 0) > token)

        def test_an_async_lead_is_cancelled_and_awaited(self) -> None:
            async def lead(_: AsyncTerm) -> None:
                self.log.append("a begins")
                try:
                    await asyncio.Event().wait()
                finally:
                    for _attempt in range(10):
                        self.assertEqual(await self.operator.get_instances_async(self.name, instance_id="b", leader=True), [])
                    self.log.append("a ends")

            async def main() -> None:
                client = self.client()
                block = client.registered_async(self.name, "1.0.0", INTERFACES, ttl=LONG_TTL, candidate=True, lead=lead)
                async with block as first:
                    await asyncio.to_thread(await_that, lambda: self.log)
                    second = self.candidate("b", lead=Work("b", self.log))
                    self.assertTrue(await first.resign())
                    await asyncio.to_thread(await_that, lambda: "b begins" in self.log)
                    second.resign()
                    await asyncio.to_thread(await_that, lambda: self.log.count("a begins") == 2)

            asyncio.run(main())
            await_that(lambda: self.log.count("b begins") == 2)
            term_of_a, term_of_b = ["a begins", "a ends"], ["b begins", "b is told", "b ends"]
            self.assertEqual(self.log, [*term_of_a, *term_of_b, *term_of_a, "b begins"])

        def test_a_plain_candidate_learns_its_token_from_a_heartbeat_and_resigns_with_it(self) -> None:
            for label in "ab":
                self.operator.register(self.name, "1.0.0", INTERFACES, instance_id=label, candidate=True)
            token = self.operator.heartbeat(self.name, "a") or 0
            self.assertIsNone(self.operator.heartbeat(self.name, "b"))
            self.assertEqual([self.operator.resign(self.name, "a", token) for _ in range(2)], [True, False])
            self.assertEqual(self.leaders(), ["b"])
            self.assertEqual([record["id"] for record in self.operator.get_instances(self.name, leader=False)], ["a"])
