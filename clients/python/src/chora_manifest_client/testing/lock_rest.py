"""The endpoints for locks in a registry for tests."""

import re
import unicodedata
from collections.abc import Callable, Sequence

from .. import clock
from ..environment_names import environment_problem, is_environment, with_long_names
from .claims import Claim
from .http_calls import Call, Reply, choice_in, environment_in, number_in, one_in, refuse_unknown, wait_seconds_in
from .record_types import Record
from .rejections import Rejection, invalid
from .state import State
from .validation import valid_name

_CLAIM_ID = re.compile(r"[A-Za-z0-9_-]{16,64}")
_CURSOR = re.compile(r"([a-z0-9-]{1,64}\.[a-z]{0,16})?")


class LockApi:
    """A part of ``RestApi``, which holds the lock of the state during each call."""

    def __init__(self, state: State) -> None:
        self._state = state

    def operations(self, path: Sequence[str]) -> dict[str, Callable[[Call], Reply]]:
        """The operations of a path below ``/v1/locks``, by method."""
        if not path:
            return {"GET": self._list}
        name, rest = path[0], list(path[1:])
        if rest == ["revoke"]:
            return {"POST": lambda call: self._revoke(call, name)}
        if len(rest) == 2 and rest[0] == "claims":
            return {
                "PUT": lambda call: self._claim(call, name, rest[1]),
                "GET": lambda call: self._await(call, name, rest[1]),
                "DELETE": lambda call: self._release(call, name, rest[1]),
            }
        if len(rest) == 3 and rest[0] == "claims" and rest[2] == "heartbeat":
            return {"PUT": lambda call: self._renew(call, name, rest[1])}
        return {}

    def _claim(self, call: Call, name: str, claim_id: str) -> Reply:
        _check_key(name, claim_id)
        body = _body(call, ("environment", "owner", "ttl", "queue"))
        # This registry has only clients on loopback.
        owner, ttl, may_wait = body.get("owner", "127.0.0.1"), body.get("ttl", 15), body.get("queue", True)
        is_text = isinstance(owner, str) and all(unicodedata.category(each) not in ("Cc", "Cs") for each in owner)
        if not is_text or not 1 <= len(owner) <= 200:
            raise invalid("owner", "must be a text of 1 to 200 characters without control characters")
        if type(ttl) not in (int, float) or not 2 <= ttl <= 3_600:
            raise invalid("ttl", "must be a number of seconds from 2 to 3600", ttl)
        if not isinstance(may_wait, bool):
            raise invalid("queue", "must be true or false", may_wait)
        self._state.expire()
        lock, claims = (name, body.get("environment", "")), self._state.claims
        existing = claims.find(name, claim_id)
        if existing is None:
            return Reply(200, claims.add(lock, claim_id, owner, ttl, may_wait))
        if existing.lock != lock:
            raise invalid("claim_id", "belongs to a claim in another environment. Choose a new id")
        return Reply(200, claims.renew(existing))

    def _renew(self, call: Call, name: str, claim_id: str) -> Reply:
        refuse_unknown(call.query, ())
        return Reply(200, self._state.claims.renew(self._existing(name, claim_id)))

    def _await(self, call: Call, name: str, claim_id: str) -> Reply:
        refuse_unknown(call.query, ("wait", "state"))
        known = choice_in(call.query, "state", ("waiting", "held")) or "waiting"
        state = self._state
        deadline, generation = clock.monotonic() + wait_seconds_in(call.query, "0"), state.generation
        while True:
            due_seconds = state.expire()
            record = state.claims.record_of(self._existing(name, claim_id))
            left_seconds = deadline - clock.monotonic()
            if record["state"] != known or left_seconds <= 0 or generation != state.generation:
                return Reply(200, record, {"Cache-Control": "no-store"})
            state.changed.wait(min(left_seconds, due_seconds))

    def _release(self, call: Call, name: str, claim_id: str) -> Reply:
        refuse_unknown(call.query, ())
        _check_key(name, claim_id)
        self._state.expire()
        claim = self._state.claims.find(name, claim_id)
        if claim is not None:
            self._state.claims.end(claim)
        return Reply(200, {"released": claim is not None})

    def _revoke(self, call: Call, name: str) -> Reply:
        body = _body(call, ("environment", "fencing_token"))
        lock, token = (valid_name(name), body.get("environment", "")), body.get("fencing_token")
        if "fencing_token" in body and (type(token) is not int or token < 1):
            raise invalid("fencing_token", "must be the fencing token of the holder, which is a whole number above 0", token)
        self._state.expire()
        queue = self._state.claims.queues.get(lock)
        if token is not None and (not queue or queue[0].token != token):
            message = f"No holder of the lock '{name}' has the fencing token {token}. List the locks to see who holds it now."
            raise Rejection(404, "not_found", message, field="fencing_token")
        if not queue:
            message = f"Nobody holds the lock '{name}'. Check its name and its environment."
            raise Rejection(404, "not_found", message, field="name")
        return Reply(200, self._state.claims.revoke(lock))

    def _list(self, call: Call) -> Reply:
        refuse_unknown(call.query, ("name", "environment", "limit", "cursor", "consistency"))
        choice_in(call.query, "consistency", ("linearizable", "stale"))
        name, environment = one_in(call.query, "name"), environment_in(call.query)
        if name is not None:
            valid_name(name, "name", "invalid_parameter")
        limit, cursor = number_in(call.query, "limit", 1, 1_000, 100), one_in(call.query, "cursor") or ""
        if not _CURSOR.fullmatch(cursor):
            raise invalid("cursor", "must be the cursor of a response, unchanged", cursor, "invalid_parameter")
        self._state.expire()
        claims = self._state.claims
        matching = [lock for lock in sorted(claims.queues) if name in (None, lock[0]) and environment in (None, lock[1])]
        rest = [lock for lock in matching if lock > tuple(cursor.split("."))]
        following = ".".join(rest[limit - 1]) if len(rest) > limit else None
        return Reply(200, {"locks": list(map(claims.lock_record, rest[:limit])), "total": len(matching), "next": following})

    def _existing(self, name: str, claim_id: str) -> Claim:
        _check_key(name, claim_id)
        self._state.expire()
        claim = self._state.claims.find(name, claim_id)
        if claim is None:
            message = f"This claim on the lock '{name}' has ended. Claim the lock again."
            raise Rejection(404, "not_found", message, field="id")
        return claim


def _check_key(name: str, claim_id: str) -> None:
    valid_name(name)
    if not _CLAIM_ID.fullmatch(claim_id):
        raise invalid("claim_id", "must be a random text of 16 to 64 letters, digits, hyphens or underscores, such as a UUID")


def _body(call: Call, known: Sequence[str]) -> Record:
    refuse_unknown(call.query, ())
    body = call.json({})
    if not isinstance(body, dict):
        raise Rejection(400, "validation_error", "The request body must be a JSON object.")
    for name in body:
        if name not in known:
            raise invalid(name, "is not a known field; omit it")
    body = with_long_names(body)
    if not is_environment(body.get("environment", "staging")):
        raise invalid("environment", environment_problem(body["environment"]), body["environment"])
    return body
