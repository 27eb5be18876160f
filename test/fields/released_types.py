"""Prints a program that uses each type of the importable client, for ``released-types.gate.test.ts``.

The program imports each public name, reads each field with its declared type, and constructs each ``TypedDict`` once with
all its fields and once with only the required ones. The arguments name the fields that the program leaves out.
"""

import re
import sys
from collections.abc import Iterator
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

import chora_manifest_client as client

HEADER = """import typing
from typing import *

from chora_manifest_client import {names}

def present[T](value: T | None) -> T:
    assert value is not None
    return value

class Takes[T]:
    def take(self, value: T) -> None: ...
"""


def is_record(kind: Any) -> bool:
    return hasattr(kind, "__required_keys__")


def fields_of(record: Any) -> dict[str, Any]:
    return {name: kind for name, kind in get_type_hints(record).items() if name not in sys.argv[1:]}


def has_record(kind: Any) -> bool:
    return is_record(kind) or (get_origin(kind) in (Union, list, dict) and any(map(has_record, get_args(kind))))


def spell(kind: Any) -> str:
    text = kind.__name__ if isinstance(kind, type) and not get_args(kind) else repr(kind)
    return re.sub(r"chora_manifest_client\.[a-z_.]+", "", text).replace("NoneType", "None")


def read(expression: str, kind: Any) -> Iterator[str]:
    if is_record(kind):
        if kind.__name__ in client.__all__:
            yield f"Takes[{kind.__name__}]().take({expression})"
        for name, each in fields_of(kind).items():
            yield from read(f"{expression}[{name!r}]", each)
    elif get_origin(kind) is Literal:
        # A later release can add values.
        yield f"Takes[str]().take({expression})"
    elif not has_record(kind):
        yield f"Takes[{spell(kind)}]().take({expression})"
    elif get_origin(kind) is Union:
        yield from read(f"present({expression})", get_args(kind)[0])
    else:
        yield from read(f"{expression}[{0 if get_origin(kind) is list else repr('key')}]", get_args(kind)[-1])


def construct(kind: Any, is_whole: bool) -> str:
    if is_record(kind):
        fields = {name: each for name, each in fields_of(kind).items() if is_whole or name in kind.__required_keys__}
        return "{" + ", ".join(f"{name!r}: {construct(each, is_whole)}" for name, each in fields.items()) + "}"
    if not has_record(kind):
        return f"cast({spell(kind)}, object())"
    if get_origin(kind) is Union:
        return construct(get_args(kind)[0], is_whole) if is_whole else "None"
    entry = construct(get_args(kind)[-1], is_whole)
    return f"[{entry}]" if get_origin(kind) is list else f"{{'key': {entry}}}"


print(HEADER.format(names=", ".join(client.__all__)))
for name in client.__all__:
    record = getattr(client, name)
    # The options of ``serve`` refer to classes that the package does not export.
    if is_record(record) and name != "ServeOptions":
        print(f"def use_{name}(value: {name}) -> None:")
        for line in read("value", record):
            print(f"    {line}")
        print(f"    value = {construct(record, True)}\n    value = {construct(record, False)}\n")
