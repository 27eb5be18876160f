"""Likely mistakes in a valid registration. A registry for tests runs on the same machine, where ``localhost`` is fine."""

from __future__ import annotations

import os.path
import re
from typing import Any, List, Mapping, Optional

from .addresses import address_problems
from .state import Record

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
}


def warnings_for(interfaces: Mapping[str, str], metadata: Mapping[str, Any]) -> List[Record]:
    """One record for each likely mistake."""
    warnings: List[Record] = []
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
        for message in address_problems(address, usual in ("REST", "gRPC")):
            warnings.append({"field": f"interfaces.{kind}", "message": message})
    for key in metadata:
        meant = _key_meant(key)
        if meant is not None and meant not in metadata:
            message = f'The registry ignores "{key}". Did you mean "{meant}"?'
            warnings.append({"field": f"metadata.{key}", "message": message})
    return warnings


def _key_meant(key: str) -> Optional[str]:
    if key in (*_METADATA_KEYS, *_OTHER_KEYS):
        return None
    lowered = key.lower()
    return _ALIASES.get(lowered) or next((each for each in _METADATA_KEYS if _is_similar(lowered, each)), None)


def _is_similar(one: str, other: str) -> bool:
    """Whether the texts differ by at most one character."""
    short, long = sorted((one, other), key=len)
    begin = len(os.path.commonprefix([short, long]))
    return short == long or long[begin + 1 :] in (short[begin:], short[begin + 1 :])
