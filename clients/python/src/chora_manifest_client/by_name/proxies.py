"""Tells a proxy that the program has passed from one that its library has read from the environment."""

from __future__ import annotations

import urllib.request
from typing import Optional


def is_own_proxy(proxy: Optional[str]) -> bool:
    """Nobody can list the changing addresses of instances in ``NO_PROXY``, so the proxies of the variables do not apply."""
    return bool(proxy and _host_of(proxy) not in map(_host_of, urllib.request.getproxies().values()))


def _host_of(proxy: str) -> str:
    """A library may add a scheme, and remove the password or the default port."""
    authority = proxy.rpartition("://")[2].rpartition("@")[2].partition("/")[0]
    return authority.lower().removesuffix(":80").removesuffix(":443")
