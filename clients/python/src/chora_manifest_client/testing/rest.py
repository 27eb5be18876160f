"""The REST API of a registry for tests, without a server."""

import json
import re
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any
from urllib.parse import parse_qs, unquote

from .. import clock
from ..request_types import OptionalFields
from .http_calls import Call, Reply, number_in, one_in, refuse_unknown
from .lock_rest import LockApi
from .record_types import Record
from .rejections import Rejection, invalid
from .rest_reads import RestReads, only_fields
from .selection import Filter
from .state import State
from .validation import READ_ONLY
from .warnings import warnings_for

#: Only a new registration changes these fields.
_FIXED = ("ttl", *OptionalFields.__annotations__)
_OF_DRAIN = ("reason", "min_up", "force")
_READS = ("health", "cluster", "watch", "dependencies", "catalog", "overview", "history", "search")
_MAX_BATCH_LENGTH = 5_000


class RestApi(RestReads):
    """Responds as a member of a real registry does."""

    def __init__(self, state: State, auth_token: str | None = None) -> None:
        self.state = state
        #: Where the API is served.
        self.url = ""
        self.is_stopped = False
        self._auth_token = auth_token
        self._began = clock.monotonic()
        #: Results of writes with an idempotency key.
        self._carried_out: dict[tuple[Any, ...], Reply] = {}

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

    def _operations(self, path: Sequence[str]) -> dict[str, Callable[[Call], Reply]]:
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
            return {"GET": lambda call: self._instances(call, name, is_inventory=False)}
        key = {"name": name, "id": rest[0]}
        if len(rest) == 1:
            reads: dict[str, Callable[[Call], Reply]] = {
                "instances": lambda call: self._instances(call, name, is_inventory=True),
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
        record = self.state.update(target["name"], target["id"], only_fields(target, fields), _lease_of(target))
        changed = {kind: address for kind, address in (target.get("interfaces") or {}).items() if address is not None}
        warnings = warnings_for(changed, {})
        body = {**record, "warnings": warnings} if warnings else record
        return Reply(200, body, {"X-Manifest-Index": str(record["revision"])})

    def _maintain(self, call: Call, key: Record) -> Reply:
        refuse_unknown(call.query, ())
        fields = ("draining", "weight")
        target = self._target(call, key, (*fields, *_OF_DRAIN))
        changes, options = only_fields(target, fields), only_fields(target, _OF_DRAIN)
        result = self.state.set_maintenance(target["name"], target["id"], changes, **options)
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
        body = {**body, "ttl_remaining": record["ttl"]["unhealthy_after"], **only_fields(record, ("leader_token",))}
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
        failed: list[Record] = []
        for entry in instances:
            target = entry if isinstance(entry, dict) else {}
            try:
                self.state.renew(target.get("name"), target.get("id"), _lease_of(target))
            except Rejection as error:
                texts = {name: target[name] if isinstance(target.get(name), str) else "" for name in ("name", "id")}
                failed.append({**texts, **only_fields(error.body, ("error", "message"))})
        return Reply(200, {"renewed": len(instances) - len(failed), "failed": failed})

    def _remove(self, call: Call, key: Record) -> Reply:
        target = self._target(call, key, ("reason",), parameters=("reason",))
        at = self.state.deregister(target["name"], target["id"], _lease_of(target), target.get("reason"))
        message = f"Instance '{target['id']}' of service '{target['name']}' is deregistered."
        return _acknowledged(call, {"message": message, "deregistered_at": at})


def _acknowledged(call: Call, result: Record) -> Reply:
    if not re.search(r'(^|,)\s*return\s*=\s*"?representation', call.headers.get("prefer", ""), re.IGNORECASE):
        return Reply(204)
    return Reply(200, result, {"Preference-Applied": "return=representation"})


def _lease_of(target: Record) -> Any:
    """The lease id, if it is given. ``null`` is not a lease id."""
    if "lease_id" in target and target["lease_id"] is None:
        raise invalid("lease_id", "must be the lease_id from the response to the registration")
    return target.get("lease_id")
