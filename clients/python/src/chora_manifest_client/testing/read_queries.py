"""Parses the filters and pages of the reads of a registry for tests."""

import base64
import contextlib
import re
from collections.abc import Mapping
from datetime import datetime
from urllib.parse import urlencode

from .http_calls import Call, Query, choice_in, environment_in, one_in
from .record_types import Record
from .regions import region_in
from .rejections import invalid
from .selection import Filter
from .validation import valid_id, valid_name
from .versions import is_range

POLL_PARAMETERS = ("index", "wait")


def next_page_link(call: Call, page: Mapping[str, str]) -> str:
    query = {name: values for name, values in call.query.items() if name not in POLL_PARAMETERS}
    return f'</{"/".join(call.path)}?{urlencode({**query, **page}, doseq=True)}>; rel="next"'


def cursor_of(record: Record) -> str:
    return base64.urlsafe_b64encode(f"{record['name']}/{record['id']}".encode()).decode().rstrip("=")


def position_in(cursor: str) -> tuple[str, str]:
    try:
        text = base64.urlsafe_b64decode(cursor + "=" * (-len(cursor) % 4)).decode()
    except ValueError:
        text = ""
    name, slash, instance_id = text.partition("/")
    if cursor and not slash:
        raise invalid("cursor", "must be the cursor of a response, unchanged", cursor, "invalid_parameter")
    return name, instance_id


def seconds_in(query: Query, name: str, default: float) -> float:
    """Of a time in the form of RFC 3339."""
    text = one_in(query, name)
    if text is None:
        return default
    for form in ("%Y-%m-%dT%H:%M:%S%z", "%Y-%m-%dT%H:%M:%S.%f%z"):
        with contextlib.suppress(ValueError):
            return datetime.strptime(text, form).timestamp()
    raise invalid(name, "must be a time as text, such as 2026-01-01T12:00:00Z", text, "invalid_parameter")


def is_true_in(query: Query, name: str) -> bool:
    return choice_in(query, name, ("true", "false")) == "true"


def filter_in(query: Query, service: str | None = None, is_of_changes: bool = False) -> Filter:
    code = "invalid_parameter"
    version, prefix = one_in(query, "version"), one_in(query, "name")
    tags = query.get("tag", [])
    for name, most in (("tag", 16), ("service", 256)):
        if len(query.get(name, [])) > most:
            raise invalid(name, f"has too many values. Use at most {most}", code=code)
    for number, tag in enumerate(tags):
        if not re.fullmatch(r"[a-z0-9-]+", tag):
            raise invalid(f"tag.{number}", "may contain only lowercase letters, digits and hyphens", tag, code)
    for name in ("region", "owner"):
        if name in query and f"metadata.{name}" in query:
            raise invalid(f"metadata.{name}", f"is the same as {name}. Use one of them", code=code)
    if one_in(query, "interface") == "":
        raise invalid("interface", "must name an interface type such as REST", "", code)
    if version is not None and (not version or not is_range(version)):
        raise invalid("version", 'must be a version such as "1.2.3" or a range such as "^1.2"', version, code)
    dependency, instance_id = one_in(query, "dependency"), one_in(query, "instance_id")
    source = one_in(query, "source")
    named = [valid_name(name, "service", code) for name in query.get("service", [])]
    if "metadata." in query:
        raise invalid("metadata.", "must name a key of the metadata", code=code)
    metadata = {name.partition(".")[2] or name: one_in(query, name) or "" for name in query if name.startswith("metadata.")}
    metadata.update({name: one_in(query, name) or "" for name in ("region", "owner") if name in query})
    return Filter(
        datacenter=region_in(one_in(query, "datacenter"), is_of_changes),
        status=choice_in(query, "status", ("serving", "up", "unhealthy", "unknown", "down")),
        tags=tuple(tags),
        environment=environment_in(query),
        include_environment=environment_in(query, "include_environment"),
        dependency=None if dependency is None else valid_name(dependency, "dependency", code),
        interface=one_in(query, "interface"),
        instance_id=None if instance_id is None else valid_id(instance_id, "instance_id", code),
        version=version,
        leader=is_true_in(query, "leader") if "leader" in query else None,
        source=None if source is None else valid_name(source, "source", code),
        metadata=metadata,
        name="" if prefix is None else valid_name(prefix, "name", code),
        services=(service,) if service else tuple(named) or None,
    )
