"""Chooses the host at which other machines reach a server. ``own-host.ts`` has the same rule for TypeScript."""

from __future__ import annotations

import ipaddress
import os
import re
import socket
from typing import Optional, Sequence

from ..address import Address
from ..errors import UnavailableError, ValidationError


def own_host(bound: Optional[str], members: Sequence[Address]) -> str:
    """``bound`` is the address on which the server listens, if it is known."""
    if bound and bound not in ("0.0.0.0", "::"):
        return bound
    if named := os.environ.get("MANIFEST_ADDRESS"):
        return _checked_host(named)
    # Unlike Node.js, asyncio accepts no IPv4 connections on "::".
    families = {"0.0.0.0": [socket.AF_INET], "::": [socket.AF_INET6]}
    for family in families.get(bound or "", [socket.AF_INET, socket.AF_INET6]):
        if hosts := [host for member in members if (host := _host_towards(member, family))]:
            return min(hosts, key=lambda each: ipaddress.ip_address(each).is_loopback)
    raise UnavailableError(
        "service_unavailable",
        "The address of this service is unknown, because no route leads from its server to a member. "
        "Check the addresses of the members, or set MANIFEST_ADDRESS.",
    )


def _checked_host(value: str) -> str:
    try:
        return value if re.fullmatch(r"[\w.-]+", value) else str(ipaddress.IPv6Address(value.strip("[]")))
    except ValueError:
        message = "MANIFEST_ADDRESS must be a host name or an IP address without a port, such as 10.0.0.7."
        raise ValidationError("validation_error", message, field="MANIFEST_ADDRESS") from None


def _host_towards(member: Address, family: int) -> Optional[str]:
    """Connecting a UDP socket chooses a route and sends nothing, so this also works while the member is down."""
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as route:
            route.connect((member.host, member.port))
            return str(route.getsockname()[0])
    except OSError:
        return None
