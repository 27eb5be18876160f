"""Requests and responses of a registry for tests, and their query parameters."""

import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..environment_names import environment_problem, is_environment, long_name
from .json_body import parse_json
from .rejections import Rejection, invalid

type Query = Mapping[str, list[str]]

_JSON_TYPE = re.compile(r"application/(?!json-patch)([\w.-]+\+)?json\s*(;.*)?", re.IGNORECASE)
_MAX_BODY_BYTES = 64 * 1024
_MAX_BATCH_BYTES = 1024 * 1024


@dataclass
class Reply:
    """A response. ``events`` are sent one after another, if it is a stream."""

    status: int
    body: Any = None
    headers: dict[str, str] = field(default_factory=dict)
    events: Iterator[str] | None = None

    @property
    def text(self) -> str:
        if self.body is None or isinstance(self.body, str):
            return self.body or ""
        return json.dumps(self.body, ensure_ascii=False, separators=(",", ":"))


@dataclass(frozen=True)
class Call:
    method: str
    path: Sequence[str]
    query: Query
    headers: Mapping[str, str]
    body: bytes

    def json(self, default: Any = None) -> Any:
        if not self.body:
            return default
        if self.headers.get("content-encoding", "identity").lower() != "identity":
            message = "The request body must not be compressed. Send it without Content-Encoding."
            raise Rejection(415, "unsupported_media_type", message, field="content-encoding")
        if not _JSON_TYPE.fullmatch(self.headers.get("content-type", "")):
            message = 'The request body must be JSON: send the header "Content-Type: application/json".'
            raise Rejection(415, "unsupported_media_type", message, field="content-type")
        max_bytes = _MAX_BATCH_BYTES if self.path[-1] == "heartbeats" else _MAX_BODY_BYTES
        if len(self.body) > max_bytes:
            raise Rejection(413, "payload_too_large", f"The request body may have at most {max_bytes} bytes.")
        return parse_json(self.body)


def refuse_unknown(query: Query, known: Sequence[str]) -> None:
    for name in query:
        if name not in known and not (name.startswith("metadata.") and "metadata.KEY" in known):
            hint = f"known are {', '.join(known)}" if known else "this request takes none"
            raise invalid(name, f"is not a known parameter here; {hint}", code="invalid_parameter")


def one_in(query: Query, name: str) -> str | None:
    values = query.get(name)
    if values is not None and len(values) > 1:
        raise invalid(name, "may be given only once", code="invalid_parameter")
    return None if values is None else values[0]


def number_in(query: Query, name: str, least: int, most: int = 2**53 - 1, default: int = 0) -> int:
    text = one_in(query, name)
    if text is None:
        return default
    if re.fullmatch(r"[0-9]{1,16}", text) and least <= int(text) <= most:
        return int(text)
    raise invalid(name, f"must be an integer from {least} to {most}", text, "invalid_parameter")


def wait_seconds_in(query: Query, default: str) -> float:
    found = re.fullmatch(r"(\d{1,6})(ms|s|m)?", one_in(query, "wait") or default)
    seconds = int(found[1]) * {"ms": 0.001, "s": 1.0, "m": 60.0}[found[2] or "s"] if found else math.inf
    if seconds > 300:
        raise invalid("wait", 'must be a time such as "30s", "500ms" or "2m", at most 5m', code="invalid_parameter")
    return seconds


def environment_in(query: Query, parameter: str = "environment") -> str | None:
    text: str | None = long_name(one_in(query, parameter))
    if text is None or is_environment(text) or (parameter, text) == ("include_environment", "*"):
        return text
    raise invalid(parameter, environment_problem(text), text, "invalid_parameter")


def choice_in(query: Query, name: str, allowed: Sequence[str]) -> str | None:
    text = one_in(query, name)
    if text is None or text in allowed:
        return text
    raise invalid(name, f"must be one of {', '.join(allowed)}", text, "invalid_parameter")
