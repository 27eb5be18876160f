"""Decides which instances and events a filter of a registry for tests selects."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple, cast

from ..environment_names import base_of, is_further
from ..filters import text_of
from ..records import ServiceRecord
from ..rotation import is_serving
from .record_types import DEFAULT_MAINTENANCE, Record
from .validation import OPTIONAL_FIELDS
from .versions import is_within


@dataclass(frozen=True)
class Filter:
    """Conditions that an instance must meet, all of them."""

    status: str | None = None
    tags: tuple[str, ...] = ()
    environment: str | None = None
    #: Reports show all environments. A lookup omits the further ones that it does not name.
    include_environment: str | None = "*"
    dependency: str | None = None
    interface: str | None = None
    instance_id: str | None = None
    version: str | None = None
    metadata: Mapping[str, str] = field(default_factory=dict)
    name: str = ""
    services: tuple[str, ...] | None = None
    leader: bool | None = None
    source: str | None = None
    #: The name of another region, of which the test registry has no instances.
    datacenter: str | None = None

    def matches(self, record: Record) -> bool:
        metadata = record["metadata"]
        assumed = "production" if self.include_environment == "production" else None
        is_selected_as_serving = self.status == "serving" and is_serving(cast(ServiceRecord, record))
        return (
            (self.services is None or record["name"] in self.services)
            and record["name"].startswith(self.name)
            and (is_selected_as_serving or self.status in (None, record["status"]))
            and self.leader in (None, "leader" in record)
            and self.source in (None, record.get("source"))
            and self.datacenter is None
            and self.instance_id in (None, record["id"])
            and self.environment in (None, metadata.get("environment", assumed))
            and self.shows(metadata.get("environment"))
            and (self.interface is None or self.interface in record["interfaces"])
            and (self.dependency is None or self.dependency in metadata.get("dependencies", ()))
            and all(tag in metadata.get("tags", ()) for tag in self.tags)
            and (self.version is None or is_within(record["version"], self.version))
            and all(key in metadata and _is_equal(metadata[key], text) for key, text in self.metadata.items())
        )

    def shows(self, environment: str | None) -> bool:
        if self.include_environment == "*" or self.instance_id or self.source or not is_further(environment):
            return True
        return environment in (self.environment, self.include_environment, base_of(self.include_environment))


def _is_equal(value: Any, text: str) -> bool:
    return any(text_of(each) == text for each in (value if isinstance(value, list) else [value]))


class Event(NamedTuple):
    revision: int
    type: str
    record: Record
    previous: Record | None
    #: When it happened, in seconds since the Unix epoch.
    seconds: float
    reason: str | None = None


def concerns(event: Event, conditions: Filter) -> bool:
    return conditions.matches(event.record) or (event.previous is not None and conditions.matches(event.previous))


def shown(event: Event, conditions: Filter) -> tuple[str, int, Record]:
    record, previous = dict(event.record), event.previous
    if previous is not None:
        basic = ("status", "lease_id", "version", "interfaces", "metadata", "ttl")
        names = (*basic, *DEFAULT_MAINTENANCE, *OPTIONAL_FIELDS, "leader")
        record["changed"] = [name for name in names if record.get(name) != previous.get(name)]
        if record["status"] == previous["status"] and record.get("presumed") != previous.get("presumed"):
            record["changed"].append("presumed")
    if record["status"] != "down" and not conditions.matches(event.record):
        record["matches"] = False
    return event.type, event.revision, record
