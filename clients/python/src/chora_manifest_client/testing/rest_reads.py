"""The reads and reports of the REST API of a registry for tests."""

import itertools
import json
import math
import re
import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from .. import clock
from .._version import __version__
from ..choosing import refusal_of, unset_caller_for, used_records
from ..environment_names import base_of
from ..reach import reached_records
from ..records import FigureValues, ServiceRecord
from .dependencies import dependents_of, levels_of, needs_of, reachable_from
from .http_calls import Call, Query, Reply, choice_in, environment_in, number_in, one_in, refuse_unknown, wait_seconds_in
from .overview import failed_regions, problems_of
from .past_changes import history_page
from .read_queries import POLL_PARAMETERS, cursor_of, filter_in, is_true_in, next_page_link, position_in, seconds_in
from .record_types import Record, time_text
from .rejections import Rejection, invalid
from .search import search_hits
from .selection import Filter
from .state import State
from .validation import OPTIONAL_FIELDS, valid_id, valid_name
from .versions import precedence
from .watches import watch

_FILTERS = (
    "status", "tag", "environment", "dependency", "interface", "instance_id", "version", "region", "owner", "leader",
    "source", "datacenter", "metadata.KEY", "include_environment",
)  # fmt: skip
_OF_ALL = ("service", "name")
_OF_SERVICES = ("status", "tag", "interface", "environment", "version", "region", "owner", "datacenter")
_PAGE = ("limit", "offset", "cursor")
_READ = ("consistency", "fields")
_FIELDS = (
    "name", "id", "version", "interfaces", "metadata", "ttl", "status", "last_heartbeat", "registered_at", "revision",
    "lease_id", "draining", "weight", *OPTIONAL_FIELDS, "leader", "leader_token",
    "source", "datacenter", "distance", "maintenance", "warning", "presumed",
    "consul_name", "claims", "shared_with", "caller", "process",
)  # fmt: skip
_CHANGE_TYPES = ("registered", "updated", "status", "deregistered", "expired")
_HEALTH_ORDER = {"up": 0, "unknown": 1, "unhealthy": 2}


class RestReads:
    """A part of ``RestApi``."""

    state: State
    url: str
    _began: float

    def _list(self, call: Call) -> Reply:
        refuse_unknown(call.query, (*_FILTERS, *_OF_ALL, *_PAGE, *_READ, *POLL_PARAMETERS))
        conditions = filter_in(call.query)
        limit = number_in(call.query, "limit", 1, 1_000, 100)
        offset = number_in(call.query, "offset", 0, default=0)
        cursor = one_in(call.query, "cursor")
        if cursor is not None and "offset" in call.query:
            raise invalid("offset", "and cursor exclude each other", code="invalid_parameter")
        self._poll(call, conditions)
        matching = self.state.find(conditions)
        after = position_in(cursor or "")
        rest = [record for record in matching if (record["name"], record["id"]) > after][offset:]
        headers = {"X-Total-Count": str(len(matching))}
        if len(rest) > limit:
            last = rest[limit - 1]
            headers["X-Manifest-Cursor"] = cursor_of(last)
            page = {"cursor": cursor_of(last)} if cursor is not None else {"offset": str(offset + limit)}
            headers["Link"] = next_page_link(call, {"limit": str(limit), **page})
        return self._shown(call, [self.state.with_claims(record, conditions) for record in rest[:limit]], headers)

    def _catalog(self, call: Call) -> Reply:
        refuse_unknown(call.query, (*_OF_ALL, *_OF_SERVICES, "limit", "cursor", "consistency", *POLL_PARAMETERS))
        conditions = filter_in(call.query)
        if conditions.status == "serving":
            rule = 'must be "up", "unhealthy", "unknown" or "down". To select by "serving", list instances instead of services'
            raise invalid("status", rule, conditions.status, "invalid_parameter")
        if conditions.version and not re.fullmatch(r"\d+\.\d+\.\d+([-+]\S+)?", conditions.version):
            rule = 'must be an exact version such as "1.2.3", because the catalog accepts no range'
            raise invalid("version", rule, conditions.version, "invalid_parameter")
        limit = number_in(call.query, "limit", 1, 10_000, 1_000)
        after, _ = position_in(one_in(call.query, "cursor") or "")
        named = Filter(name=conditions.name, services=conditions.services)
        self._poll(call, named)
        by_name = self._by_name(named).items()
        needs = self._services()[1]
        services: list[Record] = [
            {
                **_summary(name, records, conditions.environment),
                "dependents": len(dependents_of(name, needs)),
                "changed_at": self.state.changed_at[name],
            }
            for name, records in by_name
            if _has_all(records, conditions)
        ]
        if conditions.status:
            services = [service for service in services if service["status"] == conditions.status]
        rest = [service for service in services if service["name"] > after]
        headers = {"X-Total-Count": str(len(services))}
        if len(rest) > limit:
            cursor = cursor_of({"name": rest[limit - 1]["name"], "id": ""})
            headers["X-Manifest-Cursor"] = cursor
            headers["Link"] = next_page_link(call, {"limit": str(limit), "cursor": cursor})
        return self._shown(call, rest[:limit], headers)

    def _by_name(self, conditions: Filter) -> dict[str, list[Record]]:
        by_name: dict[str, list[Record]] = {}
        for record in self.state.find(conditions):
            by_name.setdefault(record["name"], []).append(record)
        return by_name

    def _instances(self, call: Call, name: str, is_inventory: bool) -> Reply:
        valid_name(name)
        refuse_unknown(call.query, (*_FILTERS, *_READ, *POLL_PARAMETERS, *(() if is_inventory else ("list",))))
        conditions, is_list = filter_in(call.query, name), is_true_in(call.query, "list")
        self._poll(call, conditions)
        listed = [self.state.with_claims(record, conditions) for record in sorted(self.state.find(conditions), key=_order)]
        if is_inventory:
            return self._shown(call, listed)
        records = cast(list[ServiceRecord], listed)
        caller = unset_caller_for(tuple((key, value) for key, values in call.query.items() for value in values))
        found = list(used_records(records, caller, False))
        if not (found or is_list):
            message = f"No instance of service '{name}' is registered.{refusal_of(records, caller)}"
            raise Rejection(404, "service_not_found", message)
        return self._shown(call, found if is_list or len(found) > 1 else found[0])

    def _instance(self, call: Call, name: str, instance_id: str) -> Reply:
        valid_name(name)
        valid_id(instance_id)
        refuse_unknown(call.query, _READ)
        found = self.state.find(Filter(services=(name,), instance_id=instance_id))
        if not found:
            raise Rejection(404, "service_not_found", f"No instance '{instance_id}' of service '{name}' is registered.")
        return self._shown(call, found[0])

    def _poll(self, call: Call, conditions: Filter) -> None:
        """Long polling: waits until something that the response shows changes after a revision."""
        if "index" not in call.query:
            if "wait" in call.query:
                raise invalid("index", "is required with wait", code="invalid_parameter")
            return
        seconds = wait_seconds_in(call.query, "30s")
        self.state.wait_for_change(conditions, number_in(call.query, "index", 0), seconds)

    def _shown(self, call: Call, content: Any, headers: dict[str, str] | None = None) -> Reply:
        revision = self.state.revision
        matters = sorted((name, value) for name, value in call.query.items() if name not in ("consistency", *POLL_PARAMETERS))
        question = json.dumps([call.path, matters]).encode()
        tag = f'W/"{revision}-{zlib.crc32(question)}"'
        headers = {**self._freshness(call.query), "ETag": tag, "Cache-Control": "no-cache", **(headers or {})}
        known = call.headers.get("if-none-match", "")
        if known == "*" or tag in known:
            return Reply(304, None, headers)
        fields = one_in(call.query, "fields")
        if fields is not None:
            asked = [name.strip() for name in fields.split(",")]
            for number, name in enumerate(asked):
                if name not in _FIELDS:
                    problem = f"must be a field of a record: {', '.join(_FIELDS)}"
                    raise invalid(f"fields.{number}", problem, name, "invalid_parameter")
            shown = [name for name in _FIELDS if name in ("name", "id", *asked)]
            is_list = isinstance(content, list)
            content = [only_fields(each, shown) for each in content] if is_list else only_fields(content, shown)
        return Reply(200, content, headers)

    def _freshness(self, query: Query) -> dict[str, str]:
        headers = {"X-Manifest-Index": str(self.state.revision), "X-Manifest-Leader": "test"}
        if choice_in(query, "consistency", ("linearizable", "stale")) == "stale":
            headers["X-Manifest-Staleness-Ms"] = "0"
        return headers

    def _watch(self, call: Call) -> Reply:
        refuse_unknown(call.query, (*_FILTERS, *_OF_ALL, "from", "initial", "grouped", "cluster_events", "consistency"))
        conditions = filter_in(call.query, is_of_changes=True)
        begin: int | None = number_in(call.query, "from", 0) if "from" in call.query else None
        last = call.headers.get("last-event-id", "")
        if last:
            if not (last.isascii() and last.isdigit()):
                raise invalid("last-event-id", "must be the id of an event of this watch", last, "invalid_parameter")
            begin = int(last)
        initial, cluster_events, is_view = (is_true_in(call.query, name) for name in ("initial", "cluster_events", "grouped"))
        sent = watch(self.state, conditions, begin, initial, cluster_events, is_view)
        events = itertools.chain(["retry: 1000\n\n"], map(_event_text, sent))
        headers = {"Content-Type": "text/event-stream; charset=utf-8", "Cache-Control": "no-store", "X-Accel-Buffering": "no"}
        return Reply(200, None, headers, events)

    def _health(self, call: Call) -> Reply:
        statuses = [record["status"] for record in self.state.find(Filter())]
        return Reply(200, {
            "status": "healthy", "version": __version__, "uptime_seconds": int(clock.monotonic() - self._began),
            "services_registered": len(statuses), "services_healthy": statuses.count("up"),
            "services_unhealthy": statuses.count("unhealthy"), "services_unknown": statuses.count("unknown"),
            "storage_backend": "memory", "storage_healthy": True, "node": "test", "leader": "test", "term": 1,
        }, {"Cache-Control": "no-store"})  # fmt: skip

    def _cluster(self, call: Call) -> Reply:
        refuse_unknown(call.query, ("hash",))
        choice_in(call.query, "hash", ("true", "false"))
        revision = self.state.revision
        member = {
            "id": "test", "role": "leader", "reachable": True, "voter": True, "member_role": "voter",
            "replaces": "", "drained": False, "last_contact_ms": None,
            "term": 1, "commit_index": revision,
            "applied_index": revision, "lag": 0, "version": __version__,
            "uptime_seconds": int(clock.monotonic() - self._began), "rest_address": self.url, "grpc_address": "",
            "figures": None,
        }  # fmt: skip
        return Reply(200, {
            "at": time_text(self.state.now()), "cluster_id": "test", "cluster_identity": self.state.identity, "advice": None,
            "findings": [], "node": "test", "leader": "test",
            "leader_since": None, "failures_tolerated": 0, "feature_level": 6, "term": 1, "members": [member],
            "state": {"applied_index": revision, "revision": revision, "hash": None},
        }, {"Cache-Control": "no-store"})  # fmt: skip

    def _figures(self, call: Call) -> Reply:
        """A registry for tests measures nothing."""
        values: Record = {name: [None] for name in FigureValues.__annotations__}
        figures = {
            "interval_seconds": 1,
            "to": time_text(self.state.now()),
            "heartbeats_per_second": [None],
            "writes_per_second": [None],
            "members": {"test": values},
        }
        return Reply(200, figures, {"Cache-Control": "no-store"})

    def _dependencies(self, call: Call) -> Reply:
        refuse_unknown(call.query, ("environment", "consistency"))
        services, needs = self._services(environment_in(call.query))
        edges = [{"from": name, "to": to} for name in sorted(needs) for to in needs[name]]
        missing = sorted({edge["to"] for edge in edges if edge["to"] not in needs})
        required = [{"name": name, "required_by": [edge["from"] for edge in edges if edge["to"] == name]} for name in missing]
        levels, cycles = levels_of(needs)
        graph = {"services": services, "edges": edges, "missing": required, "cycles": cycles, "startup_order": levels}
        return self._shown(call, graph)

    def _history(self, call: Call) -> Reply:
        own = ("type", "since", "until", "before", "grouped", "cluster_events", "limit")
        refuse_unknown(call.query, (*_FILTERS, *_OF_ALL, *own, "consistency", *POLL_PARAMETERS))
        conditions = replace(filter_in(call.query, is_of_changes=True), include_environment="*")
        types = call.query.get("type", [])
        for kind in types:
            if kind not in _CHANGE_TYPES:
                raise invalid("type", f"must be one of {', '.join(_CHANGE_TYPES)}", kind, "invalid_parameter")
        before = number_in(call.query, "before", 0) if "before" in call.query else None
        grouped, cluster_events = is_true_in(call.query, "grouped"), is_true_in(call.query, "cluster_events")
        limit = number_in(call.query, "limit", 1, 1_000, 100)
        times = (seconds_in(call.query, "since", -math.inf), seconds_in(call.query, "until", math.inf))
        self._poll(call, conditions)
        return self._shown(call, history_page(self.state, conditions, types, times, before, grouped, limit, cluster_events))

    def _search(self, call: Call) -> Reply:
        refuse_unknown(call.query, ("q", "limit", "consistency"))
        text = (one_in(call.query, "q") or "").strip()
        if not text:
            raise invalid("q", "must not be empty", code="invalid_parameter")
        limit = number_in(call.query, "limit", 1, 100, 10)
        services, needs = self._services()
        statuses: dict[str, str | None] = {name: None for names in needs.values() for name in names}
        statuses.update({service["name"]: service["status"] for service in services})
        return self._shown(call, search_hits(text, statuses, self.state.find(Filter()))[:limit])

    def _overview(self, call: Call) -> Reply:
        refuse_unknown(call.query, ("environment", "consistency", *POLL_PARAMETERS))
        environment = environment_in(call.query)
        self._poll(call, Filter())
        by_name = self._found_in(environment)
        own = [each for each in self.state.find(Filter()) if environment in (None, _environment_of(each))]
        statuses, needs = [record["status"] for record in own], needs_of(own)
        # A preview raises no alarm for a service that runs elsewhere.
        listed = self._by_name(Filter()) if environment and base_of(environment) else by_name
        missing = {name for names in needs.values() for name in names} - set(listed)
        problems = problems_of(by_name, {name: dependents_of(name, needs) for name in (*by_name, *missing)})
        return self._shown(call, {
            "at": time_text(self.state.now()), "services": len(needs), "services_missing": len(missing),
            "instances": len(statuses), **_counts(statuses), "failed_regions": failed_regions(own),
            "problems": problems[:100], "problems_total": len(problems), "failures_known_since": None,
            **({"environment": environment} if environment else {}),
        })  # fmt: skip

    def _why(self, call: Call) -> Reply:
        """A second implementation would explain outages differently from a member, and tests would rely on that."""
        message = "A registry for tests does not explain outages. Read the reasons in its history, or use a real member."
        raise Rejection(501, "not_implemented", message)

    def _related(self, call: Call, name: str, direction: str) -> Reply:
        valid_name(name)
        refuse_unknown(call.query, ("transitive", "environment", "consistency"))
        is_transitive = is_true_in(call.query, "transitive")
        services, needs = self._services(environment_in(call.query))
        following: dict[str, list[str]] = dict(needs)
        if direction == "dependents":
            following = {}
            for source, targets in needs.items():
                for target in targets:
                    following.setdefault(target, []).append(source)
        direct = set(following.get(name, []))
        found = reachable_from(direct, following) - {name} if is_transitive else direct - {name}
        by_name = {service["name"]: service for service in services}
        if name not in by_name and not found:
            raise Rejection(404, "service_not_found", f"No instance of service '{name}' is registered.")
        none = {"status": "missing", "instances": 0, "instances_up": 0, "instances_unhealthy": 0}
        counts = ("status", "instances", "instances_up", "instances_unhealthy")
        related = [
            {"name": each, **only_fields(by_name.get(each, none), counts), "direct": each in direct} for each in sorted(found)
        ]
        status = by_name.get(name, none)["status"]
        body = {"name": name, "status": status, "transitive": is_transitive, direction: related}
        if direction == "dependencies":
            body["ready"] = all(each["status"] == "up" for each in related)
        return self._shown(call, body)

    def _found_in(self, environment: str | None) -> dict[str, list[Record]]:
        """Returns the instances of each service that the callers in an environment find, or all instances."""
        by_name = self._by_name(Filter())
        if environment is None:
            return by_name
        found: dict[str, list[Record]] = {}
        for name, records in by_name.items():
            shown = cast(list[ServiceRecord], [self.state.with_claims(record, Filter()) for record in records])
            reached = {record["id"] for record in reached_records(shown, environment)}
            if kept := [each for each in records if each["id"] in reached or _environment_of(each) == environment]:
                found[name] = kept
        return found

    def _services(self, environment: str | None = None) -> tuple[list[Record], dict[str, list[str]]]:
        by_name = self._found_in(environment)
        needs = needs_of(itertools.chain.from_iterable(by_name.values()))
        counts = ("name", "status", "instances", "instances_up", "instances_unhealthy")
        services: list[dict[str, Any]] = [
            {**only_fields(_summary(name, records), counts), "dependencies": needs[name]} for name, records in by_name.items()
        ]
        return services, needs


def _environment_of(record: Record) -> str:
    """In a report, an instance without an environment belongs to production."""
    return str(record["metadata"].get("environment", "production"))


def _summary(name: str, records: Sequence[Record], environment: str | None = None) -> Record:
    """A service of the catalog. The status, the versions and the numbers are those of the environment."""
    counted = list(filter(Filter(environment=environment).matches, records))
    statuses = [record["status"] for record in counted]
    versions = [record["version"] for record in counted]
    newest_first = sorted(set(versions), key=precedence, reverse=True)
    metadata = [record["metadata"] for record in records]
    return {
        "name": name,
        "status": min(statuses, key=_HEALTH_ORDER.__getitem__),
        "versions": newest_first,
        "version_counts": {version: versions.count(version) for version in newest_first},
        "instances": len(counted),
        **_counts(statuses),
        "instances_draining": sum(record.get("draining", False) for record in counted),
        "interfaces": _distinct(record["interfaces"] for record in records)[:20],
        "owners": _distinct([each["owner"]] for each in metadata if "owner" in each)[:20],
        "tags": _distinct(each.get("tags", []) for each in metadata)[:20],
        "dependencies": _distinct(each.get("dependencies", []) for each in metadata),
    }


def _counts(statuses: Sequence[str]) -> Record:
    return {f"instances_{status}": statuses.count(status) for status in ("up", "unhealthy", "unknown")}


def _has_all(records: Sequence[Record], conditions: Filter) -> bool:
    """Whether for each value of the filter, an instance of this service has it."""
    wanted = [Filter(tags=(tag,)) for tag in conditions.tags]
    wanted += [Filter(metadata={key: value}) for key, value in conditions.metadata.items()]
    wanted += [Filter(interface=conditions.interface), Filter(environment=conditions.environment)]
    has_version = conditions.version in (None, *(record["version"] for record in records))
    return has_version and all(any(each.matches(record) for record in records) for each in wanted)


def _distinct(lists: Iterable[Iterable[str]]) -> list[str]:
    return sorted({value for values in lists for value in values})


def _event_text(event: tuple[str, int | None, Record]) -> str:
    kind, revision, data = event
    head = "" if revision is None else f"id: {revision}\n"
    return f"{head}event: {kind}\ndata: {json.dumps(data, ensure_ascii=False, separators=(',', ':'))}\n\n"


def _order(record: Record) -> tuple[bool, int, str]:
    """Healthy instances come first, and draining ones last."""
    return "draining" in record, _HEALTH_ORDER[record["status"]], record["id"]


def only_fields(record: Mapping[str, Any], names: Sequence[str]) -> Record:
    return {name: record[name] for name in names if name in record}
