"""The JSON of a request body, with the limits of the registry."""

import json
import math
import re
from typing import Any, NoReturn

from .rejections import Rejection, invalid

_MAX_DEPTH = 32
_SURROGATE = re.compile("[\ud800-\udfff]")


def parse_json(body: bytes) -> Any:
    try:
        value = json.loads(body.decode("utf-8-sig"), parse_constant=_refuse_constant)
    except RecursionError:
        raise _too_deep() from None
    except UnicodeDecodeError:
        message = "The request body is not valid UTF-8. If it is from a file, save the file as UTF-8."
        raise Rejection(400, "validation_error", message) from None
    except ValueError:
        raise Rejection(400, "validation_error", "The request body is not valid JSON.") from None
    _check(value, [])
    return value


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


def _check(value: Any, path: list[str]) -> None:
    if len(path) > _MAX_DEPTH:
        raise _too_deep()
    field = ".".join(path)
    if isinstance(value, str) and _SURROGATE.search(value):
        raise invalid(field, "must be valid Unicode, without unpaired surrogates")
    if isinstance(value, float) and math.isinf(value):
        raise invalid(field, "must be a finite number")
    # Members are JavaScript programs: they would round it.
    if path[:1] == ["metadata"] and isinstance(value, (int, float)) and abs(value) >= 2**53:
        raise invalid(field, "must be a string, because metadata allows only numbers between -2^53 and 2^53", str(value))
    if isinstance(value, list):
        for number, item in enumerate(value):
            _check(item, [*path, str(number)])
    if isinstance(value, dict):
        for key, item in value.items():
            if key == "__proto__":
                raise Rejection(400, "validation_error", 'The key "__proto__" is not allowed.', field=key)
            if _SURROGATE.search(key):
                raise invalid(field, "has a key that is not valid Unicode")
            _check(item, [*path, key])


def _too_deep() -> Rejection:
    message = f"metadata is nested too deeply. The limit is {_MAX_DEPTH} levels."
    return Rejection(400, "validation_error", message, field="metadata")
