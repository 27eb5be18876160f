"""Completes what a program says about its service with the address, the environment and the zone."""

import logging
import os
import re
import socket
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, TypedDict

from .. import arguments
from ..address import Address
from ..environment_names import long_name
from ..errors import UnavailableError, ValidationError
from ..heartbeat_schedule import HookResult
from ..literals import StrictCheck
from ..served_as import SERVED_AS_KEY, served_as
from .own_host import ReadStatus, outward_host, own_host

_logger = logging.getLogger("chora_manifest_client")

#: The time between two looks at a server that does not listen yet.
POLL_SECONDS = 0.05

#: The time between two searches for a route to a member.
ROUTE_SECONDS = 1.0

#: The workers of one server have the same text under this key of the metadata, so that they drain together.
SERVER_KEY = "manifest_server"


def address_text(host: str, port: int) -> str:
    """Returns ``host:port``, with brackets around an IPv6 address."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _is_worker() -> bool:
    """Uvicorn and Hypercorn start their workers with ``multiprocessing``, and Gunicorn names itself in the environment."""
    multiprocessing = sys.modules.get("multiprocessing")
    is_child = multiprocessing is not None and multiprocessing.parent_process() is not None
    return is_child or os.environ.get("SERVER_SOFTWARE", "").startswith("gunicorn/")


class ServeOptions(TypedDict, total=False):
    """The arguments of ``registered`` that ``serve`` and ``serving_async`` take too."""

    #: ``{address}`` stands for the host and port. The default is ``{"REST": "http://{address}"}``.
    interfaces: Mapping[str, str]
    metadata: Mapping[str, Any]
    instance_id: str
    ttl: Mapping[str, float]
    checks: Iterable[StrictCheck]
    candidate: bool
    lead: Callable[[Any], Any]
    on_failure: Callable[[Exception, int], HookResult]
    on_recovered: Callable[[int], HookResult]
    on_reregistered: Callable[[str], HookResult]
    keep_trying: bool


class Definition:
    """A registration whose address is not known yet."""

    def __init__(
        self,
        name: str,
        version: str,
        options: Mapping[str, Any],
        members: Sequence[Address],
        environment: str | None,
        read_status: ReadStatus = lambda: {"members": []},
    ) -> None:
        known = ServeOptions.__annotations__
        for field, value in options.items():
            if field not in known:
                message = f"{field} is not an option of a service. The options are {', '.join(known)}."
                raise ValidationError("validation_error", message, field=field)
            if field in ("interfaces", "metadata") and not isinstance(value, Mapping):
                raise ValidationError("validation_error", f"{field} must be a mapping, such as a dict.", field=field)
        self.name = arguments.service_name(name)
        place = {"environment": environment, "zone": os.environ.get("MANIFEST_ZONE")}
        metadata = {**{key: value for key, value in place.items() if value}, **options.get("metadata", {})}
        self._arguments: dict[str, Any] = {**options, "name": name, "version": version, "metadata": metadata}
        self.mark = served_as(self.name, long_name(metadata.get("environment")))
        self._members = members
        self._read_status = read_status
        self._has_warned = False

    def find_host(self, bound: str | None, is_outward: bool = True) -> str:
        """Raises ``UnavailableError`` if no route leads to a member. Without ``is_outward``, it keeps a loopback host."""
        host = own_host(bound, self._members)
        return outward_host(host, bound, self._read_status) if is_outward else host

    def host(self, bound: str | None, is_outward: bool = True) -> str | None:
        """Returns ``None`` if the caller should try again: the name of a member may exist only while that member runs."""
        try:
            return self.find_host(bound, is_outward)
        except UnavailableError as error:
            if not self._arguments.get("keep_trying"):
                raise
            if not self._has_warned:
                _logger.warning("%s", error.message)
            self._has_warned = True
            return None

    def at(self, host: str, port: int, has_tls: bool = False, is_marked: bool = False) -> dict[str, Any]:
        """Returns the arguments of ``registered``. Only a server that refuses the calls for other services is marked."""
        address = address_text(host, port)
        given = self._arguments.get("interfaces", {"REST": "https://{address}" if has_tls else "http://{address}"})
        filled = {kind: text.replace("{address}", address) if isinstance(text, str) else text for kind, text in given.items()}
        # The metadata may be a copy from another instance, whose mark this server does not accept.
        metadata = {key: value for key, value in self._arguments["metadata"].items() if key != SERVED_AS_KEY}
        if _is_worker():
            metadata[SERVER_KEY] = f"{socket.gethostname()}/{os.getppid()}/{address}"
        # Callers send the mark to every HTTP address, and another server, such as a gateway, could refuse it.
        urls = (re.match(r"https?://([^/?#]*)", str(text), re.IGNORECASE) for text in filled.values())
        if is_marked and all(url[1] == address for url in urls if url):
            metadata[SERVED_AS_KEY] = self.mark
        return {**self._arguments, "interfaces": filled, "metadata": metadata}
