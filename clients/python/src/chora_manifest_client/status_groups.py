"""Turns the ``statuses`` events of a cache's watch back into whole records."""

from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, cast

from .records import WatchedRecord

_EPOCH = datetime(1970, 1, 1)


def parts_in(group: Mapping[str, Any]) -> list[WatchedRecord]:
    """Returns a partial record for each change in a group, with only the fields that the group has.

    Raises:
        ValueError: the group is malformed.
    """
    try:
        shared = {"name": str(group["name"]), "status": str(group["status"])}
        if group.get("presumed"):
            shared["presumed"] = group["presumed"]
        revisions, times = group["revisions"], group["last_heartbeats_ms"]
        return [
            cast(WatchedRecord, {**shared, "id": str(each), "revision": int(revisions[at]), "last_heartbeat": _time(times[at])})
            for at, each in enumerate(group["ids"])
        ]
    except (LookupError, TypeError, OverflowError):
        raise ValueError("an incomplete group of changes") from None


def _time(milliseconds: int) -> str:
    return (_EPOCH + timedelta(milliseconds=milliseconds)).isoformat(timespec="milliseconds") + "Z"


class ReportedRecords:
    """The local records as the registry last reported them. A view omits some of them, and keeps others for longer."""

    def __init__(self) -> None:
        self._services: dict[str, dict[str, Mapping[str, Any]]] = {}

    @property
    def names(self) -> Iterable[str]:
        """The services that have a record."""
        return self._services.keys()

    def replace(self, name: str, records: Iterable[Mapping[str, Any]]) -> None:
        """Takes the whole state of one service."""
        self._services.pop(name, None)
        for record in records:
            self.note(record, True)

    def note(self, record: Mapping[str, Any], is_listed: bool) -> None:
        """Takes the change of one instance."""
        if record.get("datacenter"):
            return
        records = self._services.setdefault(record["name"], {})
        if is_listed:
            records[record["id"]] = record
        else:
            records.pop(record["id"], None)
        if not records:
            del self._services[record["name"]]

    def complete(self, part: Mapping[str, Any]) -> WatchedRecord | None:
        """Returns the whole record for a result of ``parts_in``, or ``None`` if the instance is not known."""
        before = self._services.get(part["name"], {}).get(part["id"])
        if before is None:
            return None
        # A group without a presumption ends the earlier one.
        return cast(WatchedRecord, {**{field: value for field, value in before.items() if field != "presumed"}, **part})
