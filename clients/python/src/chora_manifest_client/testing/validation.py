"""Validates the requests to a registry for tests."""

import json
import re
import secrets
from collections.abc import Mapping
from typing import Any
from urllib.parse import unquote, urlsplit

from ..arguments import MAX_REASON_LENGTH
from ..environment_names import environment_problem, is_environment, with_long_names
from .checks import ttl_check_of
from .drains import MAX_MIN_UP
from .elections import LEADER_FIELDS
from .record_types import Record
from .rejections import Rejection, invalid
from .versions import is_version

_NAME = re.compile(r"[a-z0-9-]{1,64}")
_ID = re.compile(r"[a-zA-Z0-9-]{1,128}")
_TAG = re.compile(r"[a-z0-9-]+")
_HOST_AND_PORT = re.compile(r"(\[[0-9a-fA-F:.]+\]|[a-zA-Z0-9._-]+):(\d{1,5})")
_HTTP_URL = re.compile(r"https?://[^/\s]\S*", re.IGNORECASE)
_GRPC_URI = re.compile(r"(grpcs?|https?|dns|ipv4|ipv6|unix|tcp):\S+", re.IGNORECASE)
READ_ONLY = (
    "status", "last_heartbeat", "registered_at", "revision", "lease_id", "heartbeat_interval", "heartbeat_timeout",
    "warnings", "draining", "weight", "presumed", "claims", "shared_with", "caller", *LEADER_FIELDS,
)  # fmt: skip
#: The keys of ``OptionalFields``, in the order in which the registry lists them.
OPTIONAL_FIELDS = ("permanent", "checks", "candidate", "confirms_handover")
#: A record has these fields of a registration only if they are true.
_FLAGS = tuple(name for name in OPTIONAL_FIELDS if name != "checks")
_MAX_RECORD_BYTES = 10 * 1024
#: Of interfaces, tags and dependencies.
_MAX_ITEMS = 256
_MAX_CHECKS = 8
_CHECK_TYPES = ("http", "tcp", "grpc", "h2ping", "mcp", "ttl")
_THRESHOLDS = ("failures_before_critical", "failures_before_warning", "success_before_passing")
_MAX_THRESHOLD = 65_535
CHECK_FIELDS = (
    "id", "type", "target", "interval", "timeout", "method", "tls", "tls_skip_verify", "tls_server_name", "remove_after",
    "disable_redirects", *_THRESHOLDS,
)  # fmt: skip
#: Reads do not return the first two, and registrations do not set the others.
_IGNORED_CHECK_FIELDS = ("headers", "body", "status", "output", "since")


def valid_name(value: Any, field_name: str = "name", code: str = "validation_error") -> str:
    if isinstance(value, str) and _NAME.fullmatch(value):
        return value
    raise invalid(field_name, "must be 1 to 64 lowercase letters, digits and hyphens", value, code)


def valid_id(value: Any, field_name: str = "id", code: str = "validation_error") -> str:
    if isinstance(value, str) and _ID.fullmatch(value):
        return value
    raise invalid(field_name, "must be 1 to 128 letters, digits and hyphens", value, code)


RECORD_FIELDS = (
    "name", "id", "version", "interfaces", "metadata", "ttl", "status", "last_heartbeat", "registered_at",
    *_FLAGS, "checks", *LEADER_FIELDS,
)  # fmt: skip


def valid_reason(value: Any) -> str | None:
    if value is None or (isinstance(value, str) and len(value) <= MAX_REASON_LENGTH):
        return value
    raise invalid("reason", f"must be a text of at most {MAX_REASON_LENGTH} characters")


def check_guard(min_up: Any, force: Any) -> None:
    if min_up is not None and (isinstance(min_up, bool) or not isinstance(min_up, int)):
        raise invalid("min_up", "must be a whole number", min_up)
    if min_up is not None and not 0 <= min_up <= MAX_MIN_UP:
        raise invalid("min_up", "must not be negative" if min_up < 0 else f"must be at most {MAX_MIN_UP}", min_up)
    if force is not None and not isinstance(force, bool):
        raise invalid("force", "must be true or false", force)


def check_lease_value(lease_id: Any) -> None:
    if isinstance(lease_id, bool) or not isinstance(lease_id, int) or lease_id < 1:
        raise invalid("lease_id", "must be the integer that the registration returned", lease_id)


def valid_registration(body: Any, default_ttl: Mapping[str, float]) -> Record:
    """A complete registration. The rules are those of the registry."""
    if not isinstance(body, dict):
        raise Rejection(400, "validation_error", "The request body must be a JSON object.")
    for name in body:
        if name not in ("name", "id", "version", "interfaces", "metadata", "ttl", *OPTIONAL_FIELDS, *READ_ONLY):
            raise invalid(name, "is not a known field; omit it, or put it under metadata")
    service = valid_name(body.get("name"))
    version = body.get("version")
    if not isinstance(version, str) or not is_version(version):
        code = "invalid_version" if isinstance(version, str) else "validation_error"
        raise invalid("version", 'must be a semantic version such as "1.0.0"', version, code)
    fields: Record = {
        "name": service,
        "id": valid_id(body["id"]) if "id" in body else f"{service}-{secrets.token_hex(4)}",
        "version": version,
        "interfaces": _valid_interfaces(body.get("interfaces")),
        "metadata": _valid_metadata(body.get("metadata", {})),
        "ttl": _valid_ttl(body.get("ttl", {}), default_ttl),
    }
    for flag in _FLAGS:
        if not isinstance(body.get(flag, False), bool):
            raise invalid(flag, "must be true or false", body[flag])
        if body.get(flag):
            fields[flag] = True
    if checks := _valid_checks(body.get("checks", []), fields["ttl"]):
        fields["checks"] = checks
    if "confirms_handover" in fields:
        _check_handover(fields)
    size_bytes = len(json.dumps(fields, separators=(",", ":"), ensure_ascii=False).encode())
    if size_bytes > _MAX_RECORD_BYTES:
        message = f"The record has {size_bytes} bytes as JSON; at most {_MAX_RECORD_BYTES} are allowed. Shorten its metadata."
        details = {"size_bytes": size_bytes, "limit_bytes": _MAX_RECORD_BYTES}
        raise Rejection(413, "payload_too_large", message, field="metadata", details=details)
    return fields


def _check_handover(fields: Record) -> None:
    problems = {
        "applies only to a candidate. Set candidate to true": "candidate" not in fields,
        "needs heartbeats, which a permanent instance does not send. Omit permanent": "permanent" in fields,
        "needs heartbeats. Add a check of the type ttl to the other checks": "checks" in fields and not ttl_check_of(fields),
    }
    for problem, applies in problems.items():
        if applies:
            raise invalid("confirms_handover", f"{problem}, or omit confirms_handover")


def _valid_interfaces(value: Any) -> Record:
    if not isinstance(value, dict) or not value:
        raise invalid("interfaces", 'must have at least one interface, such as {"REST": "http://10.0.0.1:9000"}', value)
    if len(value) > _MAX_ITEMS:
        raise invalid("interfaces", f"must have at most {_MAX_ITEMS} interfaces")
    for kind, address in value.items():
        if not kind:
            raise invalid("interfaces", "must not have an empty interface type", value)
        if not isinstance(address, str) or not address:
            raise invalid(f"interfaces.{kind}", "must be a string that is not empty", address)
        if kind == "REST" and not _is_http(address):
            raise invalid("interfaces.REST", 'must be an http or https URL such as "http://10.0.0.1:9000"', address)
        if kind == "gRPC" and not _is_grpc(address):
            raise invalid("interfaces.gRPC", 'must be host:port such as "10.0.0.1:9001", or a URI', address)
    return dict(sorted(value.items()))


def _is_http(address: str) -> bool:
    if _HTTP_URL.fullmatch(address) is None or not _has_target(address):
        return False
    host = unquote(urlsplit(address).hostname or "")
    if re.fullmatch(r"[0-9]+(\.[0-9]+){3,}", host):
        return host.count(".") == 3 and all(int(part) < 256 for part in host.split("."))
    return not re.search(r"[<>^|%]", host)


def _is_grpc(address: str) -> bool:
    found = _HOST_AND_PORT.fullmatch(address)
    if found:
        return 1 <= int(found[2]) <= 65_535
    return _GRPC_URI.fullmatch(address) is not None and _has_target(address)


def _has_target(uri: str) -> bool:
    """Whether it has a host, or only a path, and the port is valid."""
    try:
        parts = urlsplit(uri)
        _ = parts.port  # raises an error if it is invalid
    except ValueError:
        return False
    return bool(parts.hostname) or (not parts.netloc and len(parts.path) > 1)


def _valid_metadata(value: Any) -> Record:
    if not isinstance(value, dict):
        raise invalid("metadata", "must be a JSON object", value)
    metadata = with_long_names(value)
    for key in ("description", "region", "owner"):
        if not isinstance(metadata.get(key, ""), str):
            raise invalid(f"metadata.{key}", "must be a string", metadata[key])
    if len(metadata.get("description", "")) > 500:
        raise invalid("metadata.description", "must have at most 500 characters")
    if not is_environment(metadata.get("environment", "staging")):
        raise invalid("metadata.environment", environment_problem(metadata["environment"]), metadata["environment"])
    for key, pattern in (("dependencies", _NAME), ("tags", _TAG)):
        items = metadata.get(key, [])
        if not isinstance(items, list):
            raise invalid(f"metadata.{key}", "must be an array", items)
        if len(items) > _MAX_ITEMS:
            raise invalid(f"metadata.{key}", f"must have at most {_MAX_ITEMS} items")
        for number, item in enumerate(items):
            if not isinstance(item, str) or not pattern.fullmatch(item):
                raise invalid(f"metadata.{key}.{number}", "may contain only lowercase letters, digits and hyphens", item)
        if key in metadata:
            metadata[key] = list(dict.fromkeys(items))
    return metadata


def _valid_checks(value: Any, ttl: Record) -> list[Record]:
    """With their ids and times. Targets and options stay as they are: nothing uses them."""
    if not isinstance(value, list) or len(value) > _MAX_CHECKS:
        raise invalid("checks", f'must be an array of at most {_MAX_CHECKS} checks, such as [{{"type": "tcp"}}]')
    checks: list[Record] = []
    for number, body in enumerate(value):
        path = f"checks.{number}"
        if not isinstance(body, dict):
            raise invalid(path, 'must be an object such as {"type": "tcp"}')
        kind = body.get("type")
        if kind not in _CHECK_TYPES:
            raise invalid(f"{path}.type", f"must be one of {', '.join(_CHECK_TYPES)}", kind)
        for name, given in body.items():
            if name not in (*CHECK_FIELDS, *_IGNORED_CHECK_FIELDS):
                raise invalid(f"{path}.{name}", "is not a known field")
            if name in ("interval", "timeout", "remove_after") and not (type(given) in (int, float) and 0 < given <= 86_400):
                raise invalid(f"{path}.{name}", "must be more than 0 and at most 86400 seconds", given)
        _check_thresholds(body, path)
        earlier = sum(check["type"] == kind for check in checks)
        if earlier and kind == "ttl":
            raise invalid(f"{path}.type", "can be ttl only once, because an instance has only one lease")
        check: Record = {"id": f"{kind}-{earlier + 1}" if earlier else kind, "target": "", "interval": 10}
        check.update({name: body[name] for name in CHECK_FIELDS if name in body})
        check.setdefault("timeout", min(body.get("interval", 10), 5))
        if kind == "ttl":
            check.update(target="", interval=ttl["heartbeat_interval"], timeout=ttl["unhealthy_after"])
        elif check["interval"] < 1:
            raise invalid(f"{path}.interval", "must be at least 1 second")
        if any(each["id"] == check["id"] for each in checks):
            raise invalid(f"{path}.id", "is already the id of another check. Give each check its own id")
        checks.append(check)
    return checks


def _check_thresholds(check: Record, path: str) -> None:
    for name in _THRESHOLDS:
        if name not in check:
            continue
        given = check[name]
        if type(given) not in (int, float) or not 1 <= given <= _MAX_THRESHOLD or given % 1:
            raise invalid(f"{path}.{name}", f"must be a whole number from 1 to {_MAX_THRESHOLD}", given)
        if check["type"] == "ttl":
            raise invalid(f"{path}.{name}", "does not apply to checks of the type ttl. Omit it")
    critical = check.get("failures_before_critical", 1)
    if check.get("failures_before_warning", 1) > critical:
        raise invalid(f"{path}.failures_before_warning", f"must be at most failures_before_critical, which is {critical}")


def _valid_ttl(value: Any, defaults: Mapping[str, float]) -> Record:
    if not isinstance(value, dict):
        raise invalid("ttl", 'must be an object such as {"heartbeat_interval": 10}', value)
    for key, seconds in value.items():
        if key not in defaults:
            raise invalid(f"ttl.{key}", "is not a known field")
        if isinstance(seconds, bool) or not isinstance(seconds, (int, float)) or not 1 <= seconds <= 86_400:
            raise invalid(f"ttl.{key}", "must be between 1 and 86400 seconds", seconds)
    ttl = {key: value.get(key, seconds) for key, seconds in defaults.items()}
    if not ttl["heartbeat_interval"] < ttl["unhealthy_after"] < ttl["remove_after"]:
        raise invalid("ttl", "must satisfy heartbeat_interval < unhealthy_after < remove_after", ttl)
    return ttl
