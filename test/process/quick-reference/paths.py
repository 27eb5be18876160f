"""Importing this lets the programs import the client and ``patience`` from the source tree, and ``requests`` or its stand-in."""

import sys
from pathlib import Path

_HERE = Path(__file__).resolve().parent

CLIENT = _HERE.parents[2] / "clients" / "python" / "src"

sys.path[1:1] = [str(CLIENT), str(CLIENT.with_name("tests"))]
# Last, so that the real library is used where there is one.
sys.path.append(str(_HERE / "stand_ins"))
