"""Where the cluster is. These tests need a running one, and are started by the project's own tests."""

import os
import sys
import urllib.request
from pathlib import Path
from typing import Any

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("src", "tests")]

from patience import PATIENCE_SECONDS, await_that  # noqa: E402


def urls() -> list[str]:
    """The nodes' REST addresses, from the variable ``MANIFEST_TEST_URLS``."""
    value = os.environ.get("MANIFEST_TEST_URLS")
    if not value:
        raise RuntimeError("Set MANIFEST_TEST_URLS to the REST addresses of a running cluster, separated by commas.")
    return value.split(",")


def await_watches(cache: Any) -> None:
    """Waits until the watches of a ``CachedRegistry`` have delivered the current state."""
    await_that(lambda: all(view.is_live for view in cache._views.values()), "the watches have delivered the state")


def count_of_reads() -> int:
    """How often all nodes were asked for services so far, by their own count."""
    count = 0
    for url in urls():
        with urllib.request.urlopen(f"{url}/v1/metrics", timeout=PATIENCE_SECONDS) as answer:
            text = answer.read().decode()
        for line in text.splitlines():
            if line.startswith("manifest_http_requests_total") and 'method="GET"' in line and "/services" in line:
                count += int(line.rpartition(" ")[2])
    return count
