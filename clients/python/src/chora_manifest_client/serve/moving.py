"""Keeps a registration at an address that its machine has. ``moving.ts`` has the same rule for TypeScript."""

import json
import logging
import re
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from .. import arguments, fork_safety
from ..errors import ForbiddenError, ManifestError, ServiceNotFoundError
from ..leases import Leases
from ..member import Request
from .definition import SERVER_KEY, Definition, address_text
from .own_host import has_address, is_detected, is_loopback

_logger = logging.getLogger("chora_manifest_client")

LOOK_SECONDS = 5.0


@contextmanager
def following_address(service: Definition, instance: Any, bound: str | None, host: str, port: int) -> Iterator[None]:
    """Moves a registered instance when its machine has lost the detected address.

    It moves back when a lost address is again the route to the members. Any other new route, such as that of a VPN, moves
    nothing, because the callers still reach the old address.
    """
    ended = threading.Event()
    # These are the addresses that the instance has left because its machine lost them, with the oldest first.
    lost: list[str] = []

    def find_destination(current: str) -> str | None:
        is_lost = not has_address(current)
        found = service.find_host(bound) if is_lost or lost else current
        # A machine without a network has only its loopback address, which no caller reaches.
        if found == current or is_loopback(found):
            return None
        return found if is_lost or found in lost else None

    def follow(current: str) -> None:
        while not ended.wait(LOOK_SECONDS):
            # The next look repeats a move that has failed, and the heartbeats report a registry that cannot be reached.
            with suppress(ManifestError):
                found = find_destination(current)
                if found is None:
                    continue
                # While a tunnel is down, the default route seems to lead to the members. They respond only when it is back.
                _ask_member(instance._leases, instance.name, instance.id)
                if find_destination(current) != found or ended.is_set():
                    continue
                old, new = address_text(current, port), address_text(found, port)
                if _move(instance._leases, instance.name, instance.id, _replacing(old, new)):
                    lost[:] = lost[: lost.index(found)] if found in lost else [*lost, current]
                    current = found
                    text = "service %r has moved from %s to %s, because the address of its machine has changed"
                    _logger.warning(text, instance.name, old, new)

    if is_detected(bound) and not is_loopback(host):
        fork_safety.daemon_thread(lambda: follow(host), "manifest-serve-address").start()
    try:
        yield
    finally:
        ended.set()


def _ask_member(leases: Leases, name: str, instance_id: str) -> None:
    """Raises ``ManifestError`` unless a member responds. A token may write a service that it may not read."""
    with suppress(ForbiddenError, ServiceNotFoundError):
        leases.calls.call(Request("GET", f"/v1/services/{name}/instances", (("instance_id", instance_id),)))


def _replacing(old: str, new: str) -> Callable[[str], str]:
    """Replaces a ``host:port`` in a text, but no longer host or port that contains it."""
    return lambda text: re.sub(rf"(?<![\w.-]){re.escape(old)}(?!\d)", new, text)


def _move(leases: Leases, name: str, instance_id: str, moved: Callable[[str], str]) -> bool:
    """Returns false if the instance has been deregistered."""
    with leases.turn(name, instance_id):
        last = leases.registration_of(name, instance_id)
        if last is None or leases.was_deregistered(name, instance_id):
            return False
        body = json.loads(last.body)
        changes: dict[str, Any] = {"interfaces": {kind: moved(text) for kind, text in body["interfaces"].items()}}
        if isinstance(server := body.get("metadata", {}).get(SERVER_KEY), str):
            changes["metadata"] = {SERVER_KEY: moved(server)}
        if not body.get("checks"):
            leases.update(name, instance_id, changes)
            return True
        # An update would leave the explicit targets of checks at the old address.
        body["checks"] = [{**each, "target": moved(each["target"])} if each.get("target") else each for each in body["checks"]]
        body.update(changes, metadata={**body.get("metadata", {}), **changes.get("metadata", {})})
        leases.register(name, instance_id, arguments.json_body(body), last_lease_id=last.lease_id)
        return True
