"""A busy machine can exceed the client's time limits, so tests raise them. ``VirtualTime`` has the usual ones."""

import functools
import importlib
from typing import Any

from patience import PATIENCE_SECONDS

_LIMITS = [
    ("connections", "MAX_CONNECT_SECONDS"),
    ("heartbeats", "_MIN_LIMIT_SECONDS"),
    ("kept_registration", "_MAX_END_SECONDS"),
    ("locks.candidacy", "MAX_RELEASE_SECONDS"),
    ("locks.claim", "MAX_RELEASE_SECONDS"),
    ("token_function", "_FIRST_PATIENCE_SECONDS"),
    ("waiting", "_MIN_SECONDS"),
]

#: Each entry is an object, the name of its attribute, and the value that users have.
USUAL_LIMITS: list[tuple[object, str, object]] = []


@functools.cache
def raise_limits() -> None:
    """Raises the fixed limits and the default of ``timeout`` for this process. The client must be importable by now."""
    for module, name in _LIMITS:
        _replace(importlib.import_module(f"chora_manifest_client.{module}"), name, PATIENCE_SECONDS)
    constructor: Any = importlib.import_module("chora_manifest_client").ManifestClient.__init__
    url, token, _, retries = constructor.__defaults__
    _replace(constructor, "__defaults__", (url, token, PATIENCE_SECONDS, retries))


def _replace(owner: object, name: str, value: object) -> None:
    USUAL_LIMITS.append((owner, name, getattr(owner, name)))
    setattr(owner, name, value)
