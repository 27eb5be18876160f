"""The form in which a registry for tests stores its instances and their times."""

import time
from typing import Any

type Record = dict[str, Any]
type Key = tuple[str, str]
#: What an operator sets, with its default.
DEFAULT_MAINTENANCE: Record = {"draining": False, "weight": 100}


def time_text(seconds: float) -> str:
    """RFC 3339 in UTC, with milliseconds."""
    ms = int(seconds * 1_000)
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(ms // 1_000))}.{ms % 1_000:03}Z"
