"""Runs the same tests with each HTTP library that is installed."""

import os
import unittest

from chora_manifest_client.testing import TestRegistry
from support.http_libraries import adapter_of

_OTHER_LIBRARIES = {
    "AsyncHttpx": "httpx-async",
    "Httpx2": "httpx2",
    "AsyncHttpx2": "httpx2-async",
    "Requests": "requests",
    "Aiohttp": "aiohttp",
}


class LibraryCase(unittest.TestCase):
    """Has a registry and a client. Its tests are skipped if the library is missing."""

    library = "httpx"

    def setUp(self) -> None:
        try:
            adapter_of(self.library)
        except ImportError as error:
            if os.environ.get("MANIFEST_TEST_ALL_LIBRARIES"):
                raise
            self.skipTest(str(error))
        self.registry = TestRegistry()
        self.addCleanup(self.registry.stop)
        self.client = self.registry.client()


def with_other_libraries(case: type[LibraryCase]) -> dict[str, type]:
    """Returns a subclass for each library other than httpx. Add them to the globals of the module, where unittest looks."""
    return {
        name: type(name, (case,), {"library": library, "__module__": case.__module__})
        for name, library in _OTHER_LIBRARIES.items()
    }
