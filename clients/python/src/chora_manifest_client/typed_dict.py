"""The ``TypedDict`` from which the types of all responses derive."""

import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING or sys.version_info >= (3, 12):
    from typing import TypedDict
else:
    try:
        # FastAPI and Pydantic accept only this one before Python 3.12. It is installed with them.
        from typing_extensions import TypedDict
    except ImportError:
        from typing import TypedDict

__all__ = ["TypedDict"]
