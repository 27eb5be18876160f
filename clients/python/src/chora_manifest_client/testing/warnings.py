"""Likely mistakes in a valid registration. A registry for tests runs on the same machine, where ``localhost`` is fine."""

import ipaddress
import re
from collections.abc import Mapping
from typing import Any

from .addresses import address_problems
from .drains import min_up_of
from .record_types import Record

_INTERFACE_TYPES = ("REST", "gRPC", "CLI", "MCP", "Native")
_METADATA_KEYS = ("description", "dependencies", "tags", "environment", "region", "owner")

#: Prometheus reads these.
_OTHER_KEYS = ("metrics_path", "metrics_scheme")

#: Other names that people use for these keys.
_ALIASES = {
    "depends": "dependencies",
    "depends_on": "dependencies",
    "dependson": "dependencies",
    "dependency": "dependencies",
    "requires": "dependencies",
    "desc": "description",
    "env": "environment",
    "manifest_environment": "environment",
    "manifest-environment": "environment",
}

_NOT_FOR_XDS = (
    "xDS omits this instance, because it needs an IP address and a port. "
    "If you do not use xDS, write dns:///HOST:PORT to avoid this warning."
)
_ENDPOINT = re.compile(
    r"(?:([a-z][a-z\d+.-]*)://(?:[^/?#@]*@)?)?(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?(?:[/?#]|$)", re.ASCII
)


def warnings_for(interfaces: Mapping[str, str], metadata: Mapping[str, Any]) -> list[Record]:
    """One record for each likely mistake."""
    warnings: list[Record] = []
    for kind, address in interfaces.items():
        usual = next((each for each in _INTERFACE_TYPES if each.lower() == kind.lower()), kind)
        if usual != kind:
            message = f'Interface types are case-sensitive, and clients look for "{usual}". Rename "{kind}".'
            warnings.append({"field": f"interfaces.{kind}", "message": message})
        scheme = re.match(r"([a-z][a-z0-9+.-]*)://", address, re.IGNORECASE)
        if usual == "MCP" and scheme and scheme[1].lower() not in ("http", "https"):
            message = f"MCP clients cannot connect to {scheme[0]}. Register an http:// or https:// URL."
            warnings.append({"field": f"interfaces.{kind}", "message": message})
        if usual == "MCP" and re.fullmatch(r"[\w.:\[\]-]+:\d+(/\S*)?", address, re.ASCII):
            message = f"MCP clients cannot connect to {address}. Register an http:// or https:// URL."
            warnings.append({"field": f"interfaces.{kind}", "message": message})
        problems = address_problems(address, usual in ("REST", "gRPC"))
        if kind == "gRPC" and not problems and _is_omitted_by_xds(address):
            problems = [_NOT_FOR_XDS]
        for message in problems:
            warnings.append({"field": f"interfaces.{kind}", "message": message})
    for key in metadata:
        meant = _key_meant(key)
        if meant is not None and meant not in metadata:
            message = f'The registry ignores "{key}". Did you mean "{meant}"?'
            warnings.append({"field": f"metadata.{key}", "message": message})
    if "min_up" in metadata and min_up_of(metadata) is None:
        message = "This min_up guards no drain, because it is not a whole number. Use a value such as 2."
        warnings.append({"field": "metadata.min_up", "message": message})
    return warnings


def _is_omitted_by_xds(address: str) -> bool:
    """An address that names one of gRPC's own resolvers is not meant for xDS, so it gets no warning."""
    if re.match(r"(dns|unix|unix-abstract|ipv[46]|xds):", address, re.IGNORECASE):
        return False
    found = _ENDPOINT.match(address.lower())
    if found is None or (found[4] is None and found[1] not in ("http", "https", "ws", "wss")):
        return True
    try:
        ipaddress.ip_address(found[2] or found[3])
    except ValueError:
        return found[3] != "localhost"
    return False


def _key_meant(key: str) -> str | None:
    if key in (*_METADATA_KEYS, *_OTHER_KEYS):
        return None
    lowered = key.lower()
    return _ALIASES.get(lowered) or next((each for each in _METADATA_KEYS if _is_similar(lowered, each)), None)


def _is_similar(one: str, other: str) -> bool:
    """Whether the texts differ by at most one character."""
    short, long = sorted((one, other), key=len)
    begin = next((index for index, each in enumerate(short) if each != long[index]), len(short))
    return short == long or long[begin + 1 :] in (short[begin:], short[begin + 1 :])
