"""Prints each public type of a response as JSON Schema, by its name, for ``python-records.gate.test.ts``."""

import json
from typing import Any, Dict, Union, get_args, get_origin, get_type_hints

from chora_manifest_client import causes, drain_records, records
from chora_manifest_client.locks import lock_records

SCALARS = {str: "string", int: "integer", float: "number", bool: "boolean", type(None): "null"}


def is_record(kind: Any) -> bool:
    return hasattr(kind, "__required_keys__")


def schema_of(kind: Any) -> Dict[str, Any]:
    if kind is Any:
        return {}
    if kind in SCALARS:
        return {"type": SCALARS[kind]}
    if is_record(kind):
        fields = {name: schema_of(each) for name, each in get_type_hints(kind).items()}
        return {"type": "object", "title": kind.__name__, "properties": fields, "required": sorted(kind.__required_keys__)}
    parts = [schema_of(each) for each in get_args(kind)]
    if get_origin(kind) is Union:
        return {"anyOf": parts}
    if get_origin(kind) is dict:
        return {"type": "object", "additionalProperties": parts[1]}
    return {"type": "array", "items": parts[0]}


schemas = {
    name: schema_of(kind)
    for module in (causes, drain_records, lock_records, records)
    for name, kind in vars(module).items()
    if is_record(kind) and not name.startswith("_")
}
print(json.dumps(schemas))
