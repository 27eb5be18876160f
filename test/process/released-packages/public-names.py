"""Prints one line for each public name, parameter, default and field of the Python client that PYTHONPATH finds."""

import importlib
import inspect
from collections.abc import Iterator
from importlib.util import find_spec
from typing import Any


def parameters(path: str, function: Any) -> Iterator[str]:
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        if parameter.kind in (parameter.VAR_KEYWORD, parameter.VAR_POSITIONAL):
            yield f"{path}({parameter.kind.name})"
            continue
        yield f"{path}({parameter.name})"
        if parameter.kind is not parameter.KEYWORD_ONLY:
            yield f"{path}({parameter.name} at {position})"
        if parameter.default is parameter.empty:
            yield f"required {path}({parameter.name})"
        elif isinstance(parameter.default, (str, int, float, type(None))):
            yield f"{path}({parameter.name}={parameter.default!r})"


def names(path: str, value: Any) -> Iterator[str]:
    yield path
    if inspect.isfunction(value):
        yield from parameters(path, value)
    elif inspect.isclass(value) and value.__module__.startswith("chora_manifest_client"):
        for base in value.__mro__:
            if issubclass(base, BaseException):
                yield f"{path} is a {base.__name__}"
            yield from (f"{path}.{field}" for field in getattr(base, "__annotations__", {}) if field[0] != "_")
        for name, member in inspect.getmembers(value):
            if name[0] != "_" or name == "__init__":
                yield from names(f"{path}.{name}", member)


# An adapter can be imported only with its library.
adapters = [f"chora_manifest_client.for_{name}" for name in ("aiohttp", "httpx", "httpx2", "requests") if find_spec(name)]

for module_name in ("chora_manifest_client", "chora_manifest_client.testing", *adapters):
    module = importlib.import_module(module_name)
    for public in module.__all__:
        print("\n".join(names(f"{module_name}.{public}", getattr(module, public))))
