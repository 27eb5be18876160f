"""Types with which a type checker finds misspelt values.

The records and most calls declare these values as ``str``, because programs pass variables of that type to them.
"""

from typing import Literal, cast

from .records import ServiceRecord
from .request_types import CheckSettings

#: Only the record in an event can be ``down``.
Status = Literal["up", "unhealthy", "unknown", "down"]
Consistency = Literal["linearizable", "stale"]
CheckType = Literal["http", "tcp", "grpc", "h2ping", "mcp", "ttl"]


class StrictCheck(CheckSettings):
    """A ``Check`` whose type a type checker verifies."""

    type: CheckType


def status_of(record: ServiceRecord) -> Status:
    """Returns ``record["status"]`` with a type for which ``mypy --strict`` rejects a comparison with ``"UP"``."""
    return cast(Status, record["status"])
