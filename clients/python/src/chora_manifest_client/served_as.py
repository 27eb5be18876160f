"""The mark that keeps a call by name from reaching another service at the same address. ``served-as.ts`` has the rules."""

import re
from collections.abc import Mapping
from typing import Any

#: The key of the metadata that has the mark.
SERVED_AS_KEY = "manifest_served_as"

#: The header of a request that has the mark. ``serve`` removes it, so that a program cannot pass it on.
SERVICE_HEADER = "manifest-service"

#: A refusal has this status, and repeats the refused mark in this header.
REFUSAL_STATUS = 421
REFUSAL_HEADER = "manifest-refused"

_MARK = re.compile(r"[a-z0-9-]{1,64}(/[a-z0-9-]{1,63})?")


def served_as(name: str, environment: str | None) -> str:
    """Returns a mark such as ``billing/production``, or ``billing`` without an environment."""
    return f"{name}/{environment}" if environment else name


def is_mark(value: object) -> bool:
    """Whether the value has the form of a mark, and so is safe in a header."""
    return isinstance(value, str) and _MARK.fullmatch(value) is not None


def mark_of(metadata: Mapping[str, Any]) -> str | None:
    """Returns the mark of an instance. Any client can write metadata, so a value that is no mark never reaches a header."""
    mark = metadata.get(SERVED_AS_KEY)
    return mark if is_mark(mark) else None
