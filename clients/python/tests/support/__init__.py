"""What the tests share. Importing it makes the package importable from the source tree."""

import logging
import sys
from pathlib import Path
from typing import Any

from patient_limits import raise_limits

PROJECT = Path(__file__).resolve().parents[2]

if str(PROJECT / "src") not in sys.path:
    sys.path.insert(0, str(PROJECT / "src"))

from chora_manifest_client import ManifestClient  # noqa: E402

# Benchmarks and the callers of the tests with processes use this package too, and need the usual limits.
if "unittest" in sys.modules:
    raise_limits()

# The failures that tests provoke should not be printed.
logging.getLogger("chora_manifest_client").addHandler(logging.NullHandler())

# Discovery sends requests of its own, which scripted servers do not expect. Tests of discovery turn it on.
_constructor: Any = ManifestClient.__init__
_constructor.__kwdefaults__["discover"] = False
