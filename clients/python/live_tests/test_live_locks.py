"""The cases for locks and leaders, against a running cluster."""

import unittest

import live
from support.lock_cases import Base


class AtMembers(Base.LockCases):
    urls = live.urls()


if __name__ == "__main__":
    unittest.main()
