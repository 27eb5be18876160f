"""What contains a text, as ``GET /v1/search`` returns it."""

from collections.abc import Mapping, Sequence

from .record_types import Record

_KINDS = ("service", "tag", "owner", "region", "instance")


def search_hits(text: str, services: Mapping[str, str | None], records: Sequence[Record]) -> list[Record]:
    """All hits, best first.

    Args:
        services: the status of each service, or ``None`` if others depend on it and it is not registered.
    """
    wanted = text.lower()
    hits: list[Record] = [
        {"kind": "service", "service": name, "match": name, **({"status": status} if status else {})}
        for name, status in services.items()
    ]
    of_services = {
        "tag": {(record["name"], tag) for record in records for tag in record["metadata"].get("tags", ())},
        "owner": {(record["name"], record["metadata"].get("owner", "")) for record in records},
        "region": {(record["name"], record["metadata"].get("region", "")) for record in records},
    }
    for kind, found in of_services.items():
        values = [value for _, value in found]
        hits += [{"kind": kind, "match": value, "services": values.count(value)} for value in sorted(set(values))]
    for record in records:
        texts = (record["id"], *record["interfaces"].values(), record["version"])
        match = next((each for each in texts if wanted in each.lower()), "")
        hits.append({
            "kind": "instance", "service": record["name"], "instance": record["id"], "match": match, "status": record["status"],
        })  # fmt: skip

    def rank(hit: Record) -> tuple[bool, int, bool, str]:
        match = hit["match"].lower()
        return match != wanted, _KINDS.index(hit["kind"]), not match.startswith(wanted), hit["match"]

    return sorted((hit for hit in hits if wanted in hit["match"].lower()), key=rank)
