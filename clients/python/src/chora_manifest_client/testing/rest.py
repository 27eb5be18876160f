"""The REST API of a registry for tests, without a server."""

from __future__ import annotations

import base64
import contextlib
import itertools
import json
import math
import re
import uuid
import zlib
from dataclasses import replace
from datetime import datetime
from typing import Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, Set, Tuple, cast
from urllib.parse import parse_qs, unquote, urlencode

from .. import clock
from .._version import __version__
from ..choosing import refusal_of, unset_caller_for, used_records
from ..reach import reached_records
from ..records import FigureValues, ServiceRecord
from ..request_types import OptionalFields
from .http_calls import Call, Query, Reply, choice_in, environment_in, number_in, one_in, refuse_unknown, wait_seconds_in
from .lock_rest import LockApi
from .overview import failed_regions, problems_of
from .past_changes import history_page
from .regions import region_in
from .search import search_hits
from .state import OPTIONAL_FIELDS, READ_ONLY, Filter, Record, Rejection, State, invalid, time_text, valid_id, valid_name
from .versions import is_range, precedence
from .warnings import warnings_for
from .watches import watch

_FILTERS = (
    "status", "tag", "environment", "dependency", "interface", "instance_id", "version", "region", "owner", "leader",
    "source", "datacenter", "metadata.KEY", "include_environment",
)  # fmt: skip
_OF_ALL = ("service", "name")
_OF_SERVICES = ("status", "tag", "interface", "environment", "version", "region", "owner", "datacenter")
_PAGE = ("limit", "offset", "cursor")
_READ = ("consistency", "fields")
_POLL = ("index", "wait")
_FIELDS = (
    "name", "id", "version", "interfaces", "metadata", "ttl", "status", "last_heartbeat", "registered_at", "revision",
    "lease_id", "draining", "weight", *OPTIONAL_FIELDS, "leader", "leader_token",
    "source", "datacenter", "distance", "maintenance", "warning", "presumed", "in_grace",
    "consul_name", "claims", "shared_with", "caller",
)  # fmt: skip
#: Only a new registration changes these fields.
_FIXED = ("ttl", *OptionalFields.__annotations__)
_OF_DRAIN = ("reason", "min_up", "force")
_CHANGE_TYPES = ("registered", "updated", "status", "deregistered", "expired")
_READS = ("health", "cluster", "watch", "dependencies", "catalog", "overview", "history", "search")
_HEALTH_ORDER = {"up": 0, "unknown": 1, "unhealthy": 2}
_MAX_BATCH_LENGTH = 5_000


class RestApi:
    """Responds as a member of a real registry does."""

    def __init__(self, state: State, auth_token: Optional[str] = None) -> None:
        self.state = state
        #: Where the API is served.
        self.url = ""
        self.is_stopped = False
        self._auth_token = auth_token
        self._began = clock.monotonic()
        #: Results of writes with an idempotency key.
        self._carried_out: Dict[Tuple[Any, ...], Reply] = {}

    def respond(self, method: str, target: str, headers: Mapping[str, str], body: bytes = b"") -> Reply:
        """The response to any request. Header names must be in lower case."""
        request_id = headers.get("x-request-id") or str(uuid.uuid4())
        path_text, _, query = target.partition("?")
        path = [unquote(part) for part in path_text[1:].rstrip("/").split("/")]
        call = Call(method, path, parse_qs(query, keep_blank_values=True), headers, body)
        # The revision in the headers must be that of the response body. Long polls release the lock while they wait.
        with self.state.changed:
            reply = self._reply(call, request_id)
        reply.headers["X-Request-Id"] = request_id
        reply.headers.setdefault("X-Manifest-Index", str(self.state.revision if reply.status < 400 else 0))
        reply.headers.setdefault("X-Manifest-Leader", "test")
        return reply

    def _reply(self, call: Call, request_id: str) -> Reply:
        try:
            return self._dispatch(call)
        except Rejection as error:
            retryable = error.status in (429, 503, 504)
            reply = Reply(error.status, {**error.body, "request_id": request_id, "retryable": retryable})
            reply.headers["Cache-Control"] = "no-store"
            if error.status in (429, 503):
                reply.headers["Retry-After"] = "1"
            if error.body["error"] == "service_not_found" and call.method in ("GET", "HEAD"):
                reply.headers.update(self._freshness(call.query))
            if error.status == 401:
                reply.headers["WWW-Authenticate"] = 'Bearer realm="manifest"'
            if error.status == 405:
                reply.headers["Allow"] = str(error.body["message"])[len("This path takes ") : -1]
            return reply

    def _dispatch(self, call: Call) -> Reply:
        if not self.state.is_available:
            raise Rejection(503, "service_unavailable", "This registry is not available. Retry later.")
        path = call.path
        if re.search("[%\ufffd]", "".join(path)):
            raise invalid("path", "has an invalid escape. Encode it as UTF-8", code="invalid_parameter")
        if path[-1] in ("livez", "readyz") and path[:-1] in ([], ["v1"]):
            headers = {"Content-Type": "text/plain; charset=utf-8", "Cache-Control": "no-store"}
            return Reply(200, "alive\n" if path[-1] == "livez" else "ready\n", headers)
        if path[0] == "v1":
            path = path[1:]
        elif path[0] not in ("services", "heartbeat"):
            path = []
        operations = self._operations(path)
        if not operations:
            raise Rejection(404, "not_found", "No such path.", field="path", value="/" + "/".join(call.path))
        method = "GET" if call.method == "HEAD" else call.method
        if method not in operations:
            allowed = sorted([*operations, *(["HEAD"] if "GET" in operations else [])])
            raise Rejection(405, "method_not_allowed", f"This path takes {', '.join(allowed)}.", field="method", value=method)
        if method != "GET" and self._auth_token is not None:
            scheme, _, token = call.headers.get("authorization", "").partition(" ")
            if scheme.lower() != "bearer" or token != self._auth_token:
                message = 'The token is missing or wrong: send the header "Authorization: Bearer TOKEN".'
                raise Rejection(401, "unauthorized", message)
        for header in ("if-match", "if-none-match"):
            if method != "GET" and header in call.headers:
                raise invalid(header, "is not supported in writes. To protect a newer registration, send lease_id")
        key = call.headers.get("idempotency-key")
        if key and method != "GET" and not key.isascii():
            raise invalid("idempotency-key", "must be ASCII text, such as a UUID")
        if not key or method not in ("POST", "PATCH", "DELETE") or path == ["heartbeats"]:
            return operations[method](call)
        content = call.json()
        if isinstance(content, dict):
            content.pop("reason", None)  # a member also takes a write with another reason for a repetition
        if method == "POST" and isinstance(content, dict):
            content = {**content, "lease_id": None}  # a repeated registration can have a lease
        write = (self.state.identity, key, method, *call.path, json.dumps(content, sort_keys=True))
        if write not in self._carried_out:
            self._carried_out[write] = operations[method](call)
            return self._carried_out[write]
        return self._repeated(call, self._carried_out[write])

    def _repeated(self, call: Call, first: Reply) -> Reply:
        """The result of a write that was carried out before, with what has happened to the instance since."""
        if call.method == "DELETE" or "lease_id" not in first.body:
            return first
        name, instance_id = first.body["name"], first.body["id"]
        if call.method == "PATCH":
            lease_id = number_in(call.query, "lease_id", 1) or (call.json() or {}).get("lease_id")
            return Reply(200, self.state.update(name, instance_id, {}, lease_id))
        is_listed = self.state.find(Filter(services=(name,), instance_id=instance_id))
        return first if is_listed else Reply(first.status, {**first.body, "status": "down"}, first.headers)

    def _operations(self, path: Sequence[str]) -> Dict[str, Callable[[Call], Reply]]:
        if path[:1] == ["locks"]:
            return LockApi(self.state).operations(path[1:])
        if path == ["services"]:
            return {"GET": self._list, "POST": self._register}
        if path == ["call-reports"]:
            return {"POST": lambda call: Reply(204)}  # a registry for tests draws no conclusions from failed calls
        if path == ["heartbeat"]:
            return {"PUT": lambda call: self._renew(call, self._target(call, {}))}
        if path == ["heartbeats"]:
            return {"POST": self._renew_all}
        if len(path) == 1 and path[0] in _READS:
            return {"GET": getattr(self, f"_{path[0]}")}
        if path == ["cluster", "figures"]:
            return {"GET": self._figures}
        if len(path) == 2 and path[0] == "why":
            return {"GET": self._why}
        if len(path) == 3 and (path[0], path[2]) == ("nodes", "maintenance"):
            return {"PATCH": lambda call: self._maintain_node(path[1])}
        if len(path) < 2 or path[0] != "services":
            return {}
        name, rest = path[1], list(path[2:])
        if not rest:
            return {"GET": lambda call: self._instances(call, name, is_list=False)}
        key = {"name": name, "id": rest[0]}
        if len(rest) == 1:
            reads: Dict[str, Callable[[Call], Reply]] = {
                "instances": lambda call: self._instances(call, name, is_list=True),
                # A registry for tests does not know its clients.
                "watchers": lambda call: Reply(200, [], {"Cache-Control": "no-store"}),
                "dependencies": lambda call: self._related(call, name, "dependencies"),
                "dependents": lambda call: self._related(call, name, "dependents"),
            }
            return {
                "GET": reads.get(rest[0], lambda call: self._instance(call, name, rest[0])),
                "PATCH": lambda call: self._update(call, key),
                "DELETE": lambda call: self._remove(call, key),
            }
        if len(rest) == 2 and rest[1] == "heartbeat":
            return {"PUT": lambda call: self._renew(call, self._target(call, key))}
        if len(rest) == 2 and rest[1] == "maintenance":
            return {"PATCH": lambda call: self._maintain(call, key)}
        if len(rest) == 2 and rest[1] == "resign":
            return {"POST": lambda call: self._resign(call, key)}
        return {}

    def _register(self, call: Call) -> Reply:
        refuse_unknown(call.query, ())
        record, is_new = self.state.register(call.json())
        body = {name: record[name] for name in ("id", "name", "version", "status", "registered_at", "lease_id")}
        body["heartbeat_interval"] = record["ttl"]["heartbeat_interval"]
        body["heartbeat_timeout"] = record["ttl"]["unhealthy_after"]
        body["revision"] = record["revision"]
        warnings = warnings_for(record["interfaces"], record["metadata"])
        if warnings:
            body["warnings"] = warnings
        headers = {"X-Manifest-Index": str(record["revision"])}
        if is_new:
            headers["Location"] = f"/v1/services/{record['name']}/{record['id']}"
        return Reply(201 if is_new else 200, body, headers)

    def _update(self, call: Call, key: Record) -> Reply:
        fields = ("version", "interfaces", "metadata")
        target = self._target(call, key, (*fields, *_FIXED, *READ_ONLY))
        for name in (*_FIXED, "draining", "weight"):
            if name in target and "revision" not in target:
                raise invalid(name, "cannot be updated")
        record = self.state.update(target["name"], target["id"], _only(target, fields), _lease_of(target))
        changed = {kind: address for kind, address in (target.get("interfaces") or {}).items() if address is not None}
        warnings = warnings_for(changed, {})
        body = {**record, "warnings": warnings} if warnings else record
        return Reply(200, body, {"X-Manifest-Index": str(record["revision"])})

    def _maintain(self, call: Call, key: Record) -> Reply:
        refuse_unknown(call.query, ())
        fields = ("draining", "weight")
        target = self._target(call, key, (*fields, *_OF_DRAIN))
        result = self.state.set_maintenance(target["name"], target["id"], _only(target, fields), **_only(target, _OF_DRAIN))
        return Reply(200, result, {"X-Manifest-Index": str(result["revision"])})

    def _maintain_node(self, node: str) -> Reply:
        message = f"No host agent has registered a node '{node}'. A registry for tests has no host agents."
        raise Rejection(404, "service_not_found", message, field="node")

    def _resign(self, call: Call, key: Record) -> Reply:
        refuse_unknown(call.query, ())
        target = self._target(call, key, ("leader_token", "stopped"))
        token, stopped = target.get("leader_token"), target.get("stopped", False)
        resigned = self.state.resign(target["name"], target["id"], token, stopped, _lease_of(target))
        return Reply(200, {"resigned": resigned})

    def _target(self, call: Call, key: Record, more: Sequence[str] = (), parameters: Sequence[str] = ()) -> Record:
        """The instance in the path or in the request body, with its lease id and ``more`` fields of the body."""
        refuse_unknown(call.query, ("lease_id", *parameters) if key else ())
        body = call.json()
        body = {} if body is None and key else body
        if not isinstance(body, dict):
            raise Rejection(400, "validation_error", "The request body must be a JSON object.")
        target = {**key, **({"lease_id": number_in(call.query, "lease_id", 1)} if "lease_id" in call.query else {})}
        target.update({name: one_in(call.query, name) for name in parameters if name in call.query})
        for name, value in body.items():
            if name not in ("name", "id", "lease_id", *more):
                raise invalid(name, "is not a known field; omit it")
            if target.setdefault(name, value) != value:
                raise invalid(name, "in the request body differs from the one in the URL. Omit it")
        return target

    def _renew(self, call: Call, target: Record) -> Reply:
        record = self.state.renew(target.get("name"), target.get("id"), _lease_of(target))
        body = {"status": "up", "last_heartbeat": record["last_heartbeat"], "lease_renewed": True}
        body = {**body, "ttl_remaining": record["ttl"]["unhealthy_after"], **_only(record, ("leader_token",))}
        return Reply(200, body) if "leader_token" in body else _acknowledged(call, body)

    def _renew_all(self, call: Call) -> Reply:
        refuse_unknown(call.query, ())
        body = call.json()
        instances = body.get("instances") if isinstance(body, dict) and len(body) == 1 else None
        if not isinstance(instances, list):
            raise invalid("instances", 'must be the only field, and an array such as [{"name": "billing", "id": "billing-1"}]')
        if len(instances) > _MAX_BATCH_LENGTH:
            message = f"instances has {len(instances)} entries. The limit is {_MAX_BATCH_LENGTH}. Send several batches."
            raise Rejection(413, "payload_too_large", message, field="instances")
        failed: List[Record] = []
        for entry in instances:
            target = entry if isinstance(entry, dict) else {}
            try:
                self.state.renew(target.get("name"), target.get("id"), _lease_of(target))
            except Rejection as error:
                texts = {name: target[name] if isinstance(target.get(name), str) else "" for name in ("name", "id")}
                failed.append({**texts, **_only(error.body, ("error", "message"))})
        return Reply(200, {"renewed": len(instances) - len(failed), "failed": failed})

    def _remove(self, call: Call, key: Record) -> Reply:
        target = self._target(call, key, ("reason",), parameters=("reason",))
        at = self.state.deregister(target["name"], target["id"], _lease_of(target), target.get("reason"))
        message = f"Instance '{target['id']}' of service '{target['name']}' is deregistered."
        return _acknowledged(call, {"message": message, "deregistered_at": at})

    def _list(self, call: Call) -> Reply:
        refuse_unknown(call.query, (*_FILTERS, *_OF_ALL, *_PAGE, *_READ, *_POLL))
        conditions = _filter(call.query)
        limit = number_in(call.query, "limit", 1, 1_000, 100)
        offset = number_in(call.query, "offset", 0, default=0)
        cursor = one_in(call.query, "cursor")
        if cursor is not None and "offset" in call.query:
            raise invalid("offset", "and cursor exclude each other", code="invalid_parameter")
        self._poll(call, conditions)
        matching = self.state.find(conditions)
        after = _position(cursor or "")
        rest = [record for record in matching if (record["name"], record["id"]) > after][offset:]
        headers = {"X-Total-Count": str(len(matching))}
        if len(rest) > limit:
            last = rest[limit - 1]
            headers["X-Manifest-Cursor"] = _cursor(last)
            page = {"cursor": _cursor(last)} if cursor is not None else {"offset": str(offset + limit)}
            headers["Link"] = _next_page(call, {"limit": str(limit), **page})
        return self._shown(call, [self.state.with_claims(record, conditions) for record in rest[:limit]], headers)

    def _catalog(self, call: Call) -> Reply:
        refuse_unknown(call.query, (*_OF_ALL, *_OF_SERVICES, "limit", "cursor", "consistency", *_POLL))
        conditions = _filter(call.query)
        if conditions.status == "serving":
            rule = 'must be "up", "unhealthy", "unknown" or "down". To select by "serving", list instances instead of services'
            raise invalid("status", rule, conditions.status, "invalid_parameter")
        if conditions.version and not re.fullmatch(r"\d+\.\d+\.\d+([-+]\S+)?", conditions.version):
            rule = 'must be an exact version such as "1.2.3", because the catalog accepts no range'
            raise invalid("version", rule, conditions.version, "invalid_parameter")
        limit = number_in(call.query, "limit", 1, 10_000, 1_000)
        after, _ = _position(one_in(call.query, "cursor") or "")
        named = Filter(name=conditions.name, services=conditions.services)
        self._poll(call, named)
        by_name = self._by_name(named).items()
        needs = self._services()[1]
        services: List[Record] = [
            {
                **_summary(name, records, conditions.environment),
                "dependents": len(_dependents(name, needs)),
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
            cursor = _cursor({"name": rest[limit - 1]["name"], "id": ""})
            headers["X-Manifest-Cursor"] = cursor
            headers["Link"] = _next_page(call, {"limit": str(limit), "cursor": cursor})
        return self._shown(call, rest[:limit], headers)

    def _by_name(self, conditions: Filter) -> Dict[str, List[Record]]:
        by_name: Dict[str, List[Record]] = {}
        for record in self.state.find(conditions):
            by_name.setdefault(record["name"], []).append(record)
        return by_name

    def _instances(self, call: Call, name: str, is_list: bool) -> Reply:
        valid_name(name)
        refuse_unknown(call.query, (*_FILTERS, *_READ, *_POLL))
        conditions = _filter(call.query, name)
        self._poll(call, conditions)
        listed = [self.state.with_claims(record, conditions) for record in sorted(self.state.find(conditions), key=_order)]
        if is_list:
            return self._shown(call, listed)
        records = cast(List[ServiceRecord], listed)
        caller = unset_caller_for(tuple((key, value) for key, values in call.query.items() for value in values))
        found = list(used_records(records, caller, False))
        if not found:
            message = f"No instance of service '{name}' is registered.{refusal_of(records, caller)}"
            raise Rejection(404, "service_not_found", message)
        return self._shown(call, found if len(found) > 1 else found[0])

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

    def _shown(self, call: Call, content: Any, headers: Optional[Dict[str, str]] = None) -> Reply:
        revision = self.state.revision
        matters = sorted((name, value) for name, value in call.query.items() if name not in ("consistency", *_POLL))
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
            content = [_only(each, shown) for each in content] if isinstance(content, list) else _only(content, shown)
        return Reply(200, content, headers)

    def _freshness(self, query: Query) -> Dict[str, str]:
        headers = {"X-Manifest-Index": str(self.state.revision), "X-Manifest-Leader": "test"}
        if choice_in(query, "consistency", ("linearizable", "stale")) == "stale":
            headers["X-Manifest-Staleness-Ms"] = "0"
        return headers

    def _watch(self, call: Call) -> Reply:
        refuse_unknown(call.query, (*_FILTERS, *_OF_ALL, "from", "initial", "grouped", "cluster_events", "consistency"))
        conditions = _filter(call.query, is_of_changes=True)
        begin: Optional[int] = number_in(call.query, "from", 0) if "from" in call.query else None
        last = call.headers.get("last-event-id", "")
        if last:
            if not (last.isascii() and last.isdigit()):
                raise invalid("last-event-id", "must be the id of an event of this watch", last, "invalid_parameter")
            begin = int(last)
        initial, cluster_events, is_view = (_is_true(call.query, name) for name in ("initial", "cluster_events", "grouped"))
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
        levels, cycles = _levels(needs)
        graph = {"services": services, "edges": edges, "missing": required, "cycles": cycles, "startup_order": levels}
        return self._shown(call, graph)

    def _history(self, call: Call) -> Reply:
        own = ("type", "since", "until", "before", "grouped", "cluster_events", "limit")
        refuse_unknown(call.query, (*_FILTERS, *_OF_ALL, *own, "consistency", *_POLL))
        conditions = replace(_filter(call.query, is_of_changes=True), include_environment="*")
        types = call.query.get("type", [])
        for kind in types:
            if kind not in _CHANGE_TYPES:
                raise invalid("type", f"must be one of {', '.join(_CHANGE_TYPES)}", kind, "invalid_parameter")
        before = number_in(call.query, "before", 0) if "before" in call.query else None
        grouped, cluster_events = _is_true(call.query, "grouped"), _is_true(call.query, "cluster_events")
        limit = number_in(call.query, "limit", 1, 1_000, 100)
        times = (_seconds(call.query, "since", -math.inf), _seconds(call.query, "until", math.inf))
        self._poll(call, conditions)
        return self._shown(call, history_page(self.state, conditions, types, times, before, grouped, limit, cluster_events))

    def _search(self, call: Call) -> Reply:
        refuse_unknown(call.query, ("q", "limit", "consistency"))
        text = (one_in(call.query, "q") or "").strip()
        if not text:
            raise invalid("q", "must not be empty", code="invalid_parameter")
        limit = number_in(call.query, "limit", 1, 100, 10)
        services, needs = self._services()
        statuses: Dict[str, Optional[str]] = {name: None for names in needs.values() for name in names}
        statuses.update({service["name"]: service["status"] for service in services})
        return self._shown(call, search_hits(text, statuses, self.state.find(Filter()))[:limit])

    def _overview(self, call: Call) -> Reply:
        refuse_unknown(call.query, ("environment", "consistency", *_POLL))
        environment = environment_in(call.query)
        self._poll(call, Filter())
        by_name = self._found_in(environment)
        own = [each for each in self.state.find(Filter()) if environment in (None, _environment_of(each))]
        statuses, needs = [record["status"] for record in own], _needs_of(own)
        # Only production raises an alarm for a service that runs elsewhere.
        listed = by_name if environment == "production" else self._by_name(Filter())
        missing = {name for names in needs.values() for name in names} - set(listed)
        problems = problems_of(by_name, {name: _dependents(name, needs) for name in (*by_name, *missing)})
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
        is_transitive = _is_true(call.query, "transitive")
        services, needs = self._services(environment_in(call.query))
        following: Dict[str, List[str]] = dict(needs)
        if direction == "dependents":
            following = {}
            for source, targets in needs.items():
                for target in targets:
                    following.setdefault(target, []).append(source)
        direct = set(following.get(name, []))
        found = _reachable(direct, following) - {name} if is_transitive else direct - {name}
        by_name = {service["name"]: service for service in services}
        if name not in by_name and not found:
            raise Rejection(404, "service_not_found", f"No instance of service '{name}' is registered.")
        none = {"status": "missing", "instances": 0, "instances_up": 0, "instances_unhealthy": 0}
        counts = ("status", "instances", "instances_up", "instances_unhealthy")
        related = [
            {"name": each, **_only(by_name.get(each, none), counts), "direct": each in direct} for each in sorted(found)
        ]
        status = by_name.get(name, none)["status"]
        body = {"name": name, "status": status, "transitive": is_transitive, direction: related}
        if direction == "dependencies":
            body["ready"] = all(each["status"] == "up" for each in related)
        return self._shown(call, body)

    def _found_in(self, environment: Optional[str]) -> Dict[str, List[Record]]:
        """Returns the instances of each service that the callers in an environment find, or all instances."""
        by_name = self._by_name(Filter())
        if environment is None:
            return by_name
        found: Dict[str, List[Record]] = {}
        for name, records in by_name.items():
            shown = cast(List[ServiceRecord], [self.state.with_claims(record, Filter()) for record in records])
            reached = {record["id"] for record in reached_records(shown, environment)}
            if kept := [each for each in records if each["id"] in reached or _environment_of(each) == environment]:
                found[name] = kept
        return found

    def _services(self, environment: Optional[str] = None) -> Tuple[List[Record], Dict[str, List[str]]]:
        by_name = self._found_in(environment)
        needs = _needs_of(itertools.chain.from_iterable(by_name.values()))
        counts = ("name", "status", "instances", "instances_up", "instances_unhealthy")
        services: List[Dict[str, Any]] = [
            {**_only(_summary(name, records), counts), "dependencies": needs[name]} for name, records in by_name.items()
        ]
        return services, needs


def _environment_of(record: Record) -> str:
    """In a report, an instance without an environment belongs to production."""
    return str(record["metadata"].get("environment", "production"))


def _needs_of(records: Iterable[Record]) -> Dict[str, List[str]]:
    """Returns the sorted dependencies of each service that has one of the records."""
    needs: Dict[str, Set[str]] = {}
    for record in records:
        needs.setdefault(record["name"], set()).update(record["metadata"].get("dependencies", []))
    return {name: sorted(needed) for name, needed in needs.items()}


def _summary(name: str, records: Sequence[Record], environment: Optional[str] = None) -> Record:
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


def _dependents(name: str, needs: Mapping[str, Sequence[str]]) -> List[str]:
    return sorted(other for other, names in needs.items() if name in names and other != name)


def _has_all(records: Sequence[Record], conditions: Filter) -> bool:
    """Whether for each value of the filter, an instance of this service has it."""
    wanted = [Filter(tags=(tag,)) for tag in conditions.tags]
    wanted += [Filter(metadata={key: value}) for key, value in conditions.metadata.items()]
    wanted += [Filter(interface=conditions.interface), Filter(environment=conditions.environment)]
    has_version = conditions.version in (None, *(record["version"] for record in records))
    return has_version and all(any(each.matches(record) for record in records) for each in wanted)


def _distinct(lists: Iterable[Iterable[str]]) -> List[str]:
    return sorted({value for values in lists for value in values})


def _levels(needs: Mapping[str, Sequence[str]]) -> Tuple[List[List[str]], List[List[str]]]:
    """The start-up order, and one cycle for each group of services that depend on each other."""
    reach = {name: _reachable(set(needs[name]), needs) & set(needs) for name in needs}
    level: Dict[str, int] = {}
    for name in sorted(needs, key=lambda each: len(reach[each])):
        # Services of one cycle reach the same services, so they have the same level.
        below = [level[each] + 1 for each in reach[name] if name not in reach[each] and each in level]
        level[name] = max(below, default=0)
    firsts = {min(each for each in reach[name] if name in reach[each]) for name in needs if name in reach[name]}
    cycles = [_shortest_cycle(name, needs) for name in sorted(firsts)]
    count = max(level.values(), default=-1) + 1
    return [sorted(name for name in level if level[name] == n) for n in range(count)], cycles


def _reachable(begin: Any, following: Mapping[str, Sequence[str]]) -> Any:
    found, pending = set(begin), list(begin)
    while pending:
        for each in following.get(pending.pop(), ()):
            if each not in found:
                found.add(each)
                pending.append(each)
    return found


def _shortest_cycle(name: str, needs: Mapping[str, Sequence[str]]) -> List[str]:
    ways = [[name]]
    seen = {name}
    for way in ways:
        for each in needs.get(way[-1], ()):
            if each == name:
                return way
            if each not in seen:
                seen.add(each)
                ways.append([*way, each])
    return []


def _event_text(event: Tuple[str, Optional[int], Record]) -> str:
    kind, revision, data = event
    head = "" if revision is None else f"id: {revision}\n"
    return f"{head}event: {kind}\ndata: {json.dumps(data, ensure_ascii=False, separators=(',', ':'))}\n\n"


def _acknowledged(call: Call, result: Record) -> Reply:
    if not re.search(r'(^|,)\s*return\s*=\s*"?representation', call.headers.get("prefer", ""), re.IGNORECASE):
        return Reply(204)
    return Reply(200, result, {"Preference-Applied": "return=representation"})


def _lease_of(target: Record) -> Any:
    """The lease id, if it is given. ``null`` is not a lease id."""
    if "lease_id" in target and target["lease_id"] is None:
        raise invalid("lease_id", "must be the lease_id from the response to the registration")
    return target.get("lease_id")


def _order(record: Record) -> Tuple[bool, int, str]:
    """Healthy instances come first, and draining ones last."""
    return "draining" in record, _HEALTH_ORDER[record["status"]], record["id"]


def _only(record: Mapping[str, Any], names: Sequence[str]) -> Record:
    return {name: record[name] for name in names if name in record}


def _next_page(call: Call, page: Mapping[str, str]) -> str:
    query = {name: values for name, values in call.query.items() if name not in _POLL}
    return f'</{"/".join(call.path)}?{urlencode({**query, **page}, doseq=True)}>; rel="next"'


def _cursor(record: Record) -> str:
    return base64.urlsafe_b64encode(f"{record['name']}/{record['id']}".encode()).decode().rstrip("=")


def _position(cursor: str) -> Tuple[str, str]:
    try:
        text = base64.urlsafe_b64decode(cursor + "=" * (-len(cursor) % 4)).decode()
    except ValueError:
        text = ""
    name, slash, instance_id = text.partition("/")
    if cursor and not slash:
        raise invalid("cursor", "must be the cursor of a response, unchanged", cursor, "invalid_parameter")
    return name, instance_id


def _seconds(query: Query, name: str, default: float) -> float:
    """Of a time in the form of RFC 3339."""
    text = one_in(query, name)
    if text is None:
        return default
    for form in ("%Y-%m-%dT%H:%M:%S%z", "%Y-%m-%dT%H:%M:%S.%f%z"):
        with contextlib.suppress(ValueError):
            return datetime.strptime(text, form).timestamp()
    raise invalid(name, "must be a time as text, such as 2026-01-01T12:00:00Z", text, "invalid_parameter")


def _is_true(query: Query, name: str) -> bool:
    return choice_in(query, name, ("true", "false")) == "true"


def _filter(query: Query, service: Optional[str] = None, is_of_changes: bool = False) -> Filter:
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
        leader=_is_true(query, "leader") if "leader" in query else None,
        source=None if source is None else valid_name(source, "source", code),
        metadata=metadata,
        name="" if prefix is None else valid_name(prefix, "name", code),
        services=(service,) if service else tuple(named) or None,
    )
