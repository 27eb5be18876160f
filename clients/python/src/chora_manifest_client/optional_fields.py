"""Turns the keywords in ``OptionalFields`` into parameters of the clients' methods, and into fields of a request."""

import inspect
from collections.abc import Callable, Mapping
from typing import Any, get_type_hints

from . import arguments
from .request_types import OptionalFields

_TYPES = get_type_hints(OptionalFields)


def lists_optional_fields[Method: Callable[..., Any]](method: Method) -> Method:
    """Replaces ``**fields`` in the signature by a parameter for each field, for ``help``, mocks and frameworks."""
    signature = inspect.signature(method)
    *named, fields = signature.parameters.values()
    for name, kind in _TYPES.items():
        named.append(inspect.Parameter(name, fields.KEYWORD_ONLY, default=False if kind is bool else None, annotation=kind))
    setattr(method, "__signature__", signature.replace(parameters=named))
    # Frameworks look up the type of each parameter of the signature.
    del method.__annotations__[fields.name]
    method.__annotations__.update(_TYPES)
    return method


def check_keywords(method: str, fields: Mapping[str, Any]) -> None:
    """Raises the ``TypeError`` that Python raises for an unknown keyword of a method without ``**fields``."""
    for name in fields:
        if name not in _TYPES:
            raise TypeError(f"{method}() got an unexpected keyword argument {name!r}")


def fields_to_send(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Omits the fields that are empty or false, which are their defaults."""
    values: dict[str, Any] = {**fields, "checks": arguments.checks(fields.get("checks"))}
    sent = {name: values[name] for name in _TYPES if values.get(name)}
    # ``lead`` accepts a candidate that has declined the safe handover, but not one that has forgotten it.
    if fields.get("candidate") and fields.get("confirms_handover") is False:
        sent["confirms_handover"] = False
    return sent
