"""Types of the parts of a registration. They are plain dictionaries at run time."""

from collections.abc import Iterable
from typing import TypedDict


class CheckSettings(TypedDict, total=False):
    #: For ``http``.
    method: str
    #: For ``grpc``. A URL has its scheme.
    tls: bool
    tls_skip_verify: bool
    tls_server_name: str
    #: Removes the instance when the check has been critical for so many seconds, also a permanent one.
    remove_after: float
    #: An ``http`` check with this option treats a redirect as a failure.
    disable_redirects: bool
    #: Failed probes in a row that make the check critical. Default: 1.
    failures_before_critical: int
    #: Failed probes in a row that make the check a warning. By default, failures cause no warning.
    failures_before_warning: int
    #: Successful probes in a row that make the check pass again. Default: 1.
    success_before_passing: int
    #: Unique in the instance. Default: the type.
    id: str
    #: A URL or a path for ``http`` and ``mcp``, ``host:port`` for ``tcp`` and ``grpc``. Default: the interface of its type.
    target: str
    interval: float
    timeout: float
    #: No read returns these two.
    headers: dict[str, str]
    body: str


class Check(CheckSettings):
    """A health check of a registration, such as ``{"type": "http", "target": "/health"}``. Times are in seconds."""

    #: ``http``, ``tcp``, ``grpc``, ``mcp`` or ``ttl``. The last one is not probed: it passes while heartbeats arrive.
    type: str


class OptionalFields(TypedDict, total=False):
    """The fields of a registration that ``register`` and ``registered`` take as keywords, and that most instances lack."""

    checks: Iterable[Check] | None
    permanent: bool
    candidate: bool
    confirms_handover: bool | None
