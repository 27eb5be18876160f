"""Validation of arguments that the registry cannot check: parts of paths, headers and settings."""

import json
import re
from collections.abc import Iterable, Mapping
from typing import Any, cast

from .environment_names import with_long_names
from .errors import ValidationError
from .suggestions import question_for

_NAME = re.compile(r"[a-z0-9-]{1,64}")
_NODE = re.compile(r"[a-zA-Z0-9_.-]{1,253}")
_INSTANCE_ID = re.compile(r"[a-zA-Z0-9-]{1,128}")
_TOKEN = re.compile(r"[\x21-\x7e]+")
_SURROGATE = re.compile(r"[\ud800-\udfff]")

MAX_REASON_LENGTH = 200


def plain(text: str) -> str:
    """The characters of a string. A member of ``class Service(str, Enum)`` is otherwise formatted as ``Service.BILLING``."""
    return str.__str__(text) if isinstance(text, str) else text


def service_name(value: Any, field: str = "name") -> str:
    """The name of a service."""
    if isinstance(value, str) and _NAME.fullmatch(value):
        return plain(value)
    raise ValidationError(
        "validation_error",
        f"{field} must be 1 to 64 lowercase letters, digits and hyphens, such as 'my-service'; got {_shown(value)}."
        + question_for(field, value),
        field=field,
        value=value,
    )


def instance_id(value: Any, field: str = "instance_id") -> str:
    """The id of an instance."""
    if isinstance(value, str) and _INSTANCE_ID.fullmatch(value):
        return plain(value)
    raise ValidationError(
        "validation_error",
        f"{field} must be 1 to 128 letters, digits and hyphens, as register() returned it; got {_shown(value)}.",
        field=field,
        value=value,
    )


def node_name(value: Any) -> str:
    """The name of a host agent's node. "." and ".." would lead to another path."""
    if isinstance(value, str) and _NODE.fullmatch(value) and value not in (".", ".."):
        return plain(value)
    raise ValidationError(
        "validation_error",
        f"node must be 1 to 253 letters, digits, '_', '.' and '-', such as 'db-1'; got {_shown(value)}.",
        field="node",
        value=value,
    )


def flag(value: Any, field: str) -> bool:
    """A boolean. A string such as "no" would otherwise count as true."""
    if isinstance(value, bool):
        return value
    raise ValidationError("validation_error", f"{field} must be True or False; got {_shown(value)}.", field=field, value=value)


def auth_token(value: Any) -> str | None:
    """A bearer token without the line break with which files often end, or ``None`` for an empty one. The error does not
    contain the token."""
    token = value.strip() if isinstance(value, str) else value
    if token is None or token == "":
        return None
    if isinstance(token, str) and _TOKEN.fullmatch(token):
        return token
    raise ValidationError(
        "validation_error",
        "auth_token must be printable ASCII without spaces or line breaks. Check how it was copied.",
        field="auth_token",
    )


def reason(value: Any) -> str | None:
    """The reason of a write, or ``None`` for an empty one."""
    if value is None or value == "":
        return None
    if isinstance(value, str) and len(value) <= MAX_REASON_LENGTH and not _SURROGATE.search(value):
        return plain(value)
    raise ValidationError(
        "validation_error",
        f"reason must be valid Unicode text of at most {MAX_REASON_LENGTH} characters; got {_shown(value)}.",
        field="reason",
        value=value,
    )


def positive_seconds(value: Any, field: str) -> float:
    """A duration above zero."""
    if isinstance(value, (int, float)) and not isinstance(value, bool) and 0 < value < 86_400:
        return float(value)
    raise ValidationError(
        "validation_error",
        f"{field} must be a number of seconds above 0 and below a day; got {_shown(value)}.",
        field=field,
        value=value,
    )


def optional_seconds(value: Any, field: str) -> float | None:
    """A duration of zero or more. ``None`` means no limit."""
    if value is None:
        return None
    if isinstance(value, (int, float)) and not isinstance(value, bool) and value >= 0:
        return float(value)
    raise ValidationError(
        "validation_error",
        f"{field} must be a number of seconds, 0 or more, or None; got {_shown(value)}.",
        field=field,
        value=value,
    )


def whole_number(value: Any, field: str, least: int) -> int:
    """An integer."""
    if isinstance(value, int) and not isinstance(value, bool) and value >= least:
        return value
    raise ValidationError(
        "validation_error",
        f"{field} must be a whole number of at least {least}; got {_shown(value)}.",
        field=field,
        value=value,
    )


def function[T](value: T, field: str) -> T:
    """A function of the program, or ``None``."""
    if value is not None and not callable(value):
        raise ValidationError("validation_error", f"{field} must be a function; got {_shown(value)}.", field=field)
    return cast(T, value)


def checks(value: Any) -> list[dict[str, Any]]:
    """Health checks as a list, which is empty for ``None``. The registry validates their fields."""
    if value is None:
        return []
    if isinstance(value, Iterable) and not isinstance(value, (str, Mapping)):
        values = list(value)
        if all(isinstance(each, Mapping) for each in values):
            return [dict(each) for each in values]
    # Without the value, because headers can be secret.
    message = 'checks must be a list of dicts, such as [{"type": "http", "target": "/health"}].'
    raise ValidationError("validation_error", message, field="checks")


def json_body(fields: Mapping[str, Any]) -> bytes:
    """The fields as a JSON object. The error names a field that is not JSON."""
    for field, value in fields.items():
        try:
            json.dumps(value, allow_nan=False)
        except (TypeError, ValueError, RecursionError) as problem:
            raise ValidationError(
                "validation_error", f"{field} cannot be written as JSON: {problem}.", field=field
            ) from problem
    return json.dumps(with_long_names(fields), allow_nan=False, separators=(",", ":")).encode("utf-8")


def one_or_many(value: str | Iterable[str] | None, field: str) -> Iterable[str]:
    """A string counts as one value."""
    if value is None:
        return []
    values = list(value) if isinstance(value, Iterable) and not isinstance(value, str) else [value]
    if all(isinstance(each, str) for each in values):
        return values
    raise ValidationError("validation_error", f"{field} must be a string; got {_shown(value)}.", field=field, value=value)


def _shown(value: Any) -> str:
    text = repr(value)
    return text if len(text) <= 80 else f"{text[:77]}..."
