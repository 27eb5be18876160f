"""The cases for locks and leaders, against a running cluster."""

import sys
import unittest
from pathlib import Path

import live

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.lock_cases import Base  # noqa: E402


class AtMembers(Base.LockCases):
    urls = live.urls()


if __name__ == "__main__":
    unittest.main()
