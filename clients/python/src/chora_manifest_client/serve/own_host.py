"""Chooses the host at which other machines reach a server. ``own-host.ts`` has the same rule for TypeScript."""

import http.client
import ipaddress
import json
import os
import re
import socket
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from typing import Any

from ..address import Address, parse_addresses
from ..errors import ManifestError, UnavailableError, ValidationError

#: A host agent that restarts is back within this time.
_AGENT_RESTART_SECONDS = 3.0
_RETRY_SECONDS = 0.25

#: An agent responds only after it has waited up to 5 s for the members.
_AGENT_RESPONSE_SECONDS = 10.0

_ALL_INTERFACES = ("0.0.0.0", "::")

#: Returns the status of the cluster.
type ReadStatus = Callable[[], Mapping[str, Any]]


def is_detected(bound: str | None) -> bool:
    """Whether ``own_host`` has to detect the host, because neither the server nor the user states it."""
    return (not bound or bound in _ALL_INTERFACES) and not os.environ.get("MANIFEST_ADDRESS")


def has_address(host: str) -> bool:
    """Whether this machine has the IP address. Binding would not show that, because a machine may allow any address."""
    return _host_towards(host, 9, socket.AF_INET6 if ":" in host else socket.AF_INET) == host


def own_host(bound: str | None, members: Sequence[Address]) -> str:
    """``bound`` is the address on which the server listens, if it is known."""
    if bound and bound not in _ALL_INTERFACES:
        return bound
    if named := os.environ.get("MANIFEST_ADDRESS"):
        return _checked_host(named)
    may_be_agent = len(members) == 1 and members[0].scheme == "http" and members[0].is_loopback
    if may_be_agent and (of_agent := _agent_host(members[0])):
        return of_agent
    if host := _best_host_towards(members, bound):
        return host
    raise UnavailableError(
        "service_unavailable",
        "The address of this service is unknown, because no route leads from its server to a member. "
        "Check the addresses of the members, or set MANIFEST_ADDRESS.",
    )


def outward_host(host: str, bound: str | None, read_status: ReadStatus) -> str:
    """Replaces a detected loopback host by this machine's address if the members advertise network addresses.

    Callers on other machines are then likely. A development cluster advertises loopback.
    """
    if not is_detected(bound) or not is_loopback(host):
        return host
    try:
        members = read_status()["members"]
    except ManifestError as error:
        if error.retryable:
            raise UnavailableError("service_unavailable", error.message) from error
        # A proxy can refuse this path, and serve all others.
        return host
    advertised: list[Address] = []
    for member in members:
        # The address of a member that is away can be empty.
        with suppress(ValidationError):
            advertised += parse_addresses(member.get("rest_address", ""))
    return _best_host_towards([each for each in advertised if not each.is_loopback], bound) or host


def is_loopback(host: str) -> bool:
    with suppress(ValueError):
        return ipaddress.ip_address(host).is_loopback
    return host == "localhost"


def _best_host_towards(members: Sequence[Address], bound: str | None) -> str | None:
    # Unlike Node.js, asyncio accepts no IPv4 connections on "::".
    families = {"0.0.0.0": [socket.AF_INET], "::": [socket.AF_INET6]}
    for family in families.get(bound or "", [socket.AF_INET, socket.AF_INET6]):
        if hosts := [host for member in members if (host := _host_towards(member.host, member.port, family))]:
            return min(hosts, key=is_loopback)
    return None


def _agent_host(local: Address) -> str | None:
    """Returns the address that the host agent advertises, or ``None`` if another program, such as a member, responds."""
    until = time.monotonic() + _AGENT_RESTART_SECONDS
    while time.monotonic() < until:
        try:
            with closing(http.client.HTTPConnection(local.host, local.port, timeout=_AGENT_RESPONSE_SECONDS)) as connection:
                connection.request("GET", "/v1/agent/self")
                body = json.load(connection.getresponse())
            return str(body["Member"]["Addr"]) if body["Config"]["Server"] is False else None
        except (ValueError, KeyError, TypeError):
            return None
        except (OSError, http.client.HTTPException):
            time.sleep(_RETRY_SECONDS)
    message = f"No member or host agent responds at {local}. Start it, or name the members in MANIFEST_URL."
    raise UnavailableError("service_unavailable", message)


def _checked_host(value: str) -> str:
    try:
        return value if re.fullmatch(r"[\w.-]+", value) else str(ipaddress.IPv6Address(value.strip("[]")))
    except ValueError:
        message = "MANIFEST_ADDRESS must be a host name or an IP address without a port, such as 10.0.0.7."
        raise ValidationError("validation_error", message, field="MANIFEST_ADDRESS") from None


def _host_towards(host: str, port: int, family: int) -> str | None:
    """Connecting a UDP socket chooses a route and sends nothing, so this also works while the member is down."""
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as route:
            route.connect((host, port))
            return str(route.getsockname()[0])
    except OSError:
        return None
