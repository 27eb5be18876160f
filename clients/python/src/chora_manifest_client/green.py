"""Support for gevent, whose monkey patches turn threads into greenlets. The client never imports gevent itself."""

import sys
from collections.abc import Callable
from typing import Any


def is_patched(module: str) -> bool:
    """Whether gevent has replaced the blocking functions of this module of the standard library."""
    is_module_patched = getattr(sys.modules.get("gevent.monkey"), "is_module_patched", None)
    return is_module_patched is not None and bool(is_module_patched(module))


def is_in_event_loop() -> bool:
    """Whether the caller runs in gevent's event loop, where nothing may block. Signal handlers usually run there."""
    return is_patched("socket") and isinstance(sys.modules["gevent"].getcurrent(), sys.modules["gevent.hub"].Hub)


def current() -> Any:
    """Returns the running greenlet if threads are greenlets, and otherwise ``None``."""
    return sys.modules["gevent"].getcurrent() if is_patched("threading") else None


def spawn(task: Callable[[], None]) -> None:
    """Runs the task in a new greenlet, which may block."""
    sys.modules["gevent"].spawn(task)


def wait_readable(descriptor: int, seconds: float) -> None:
    """Lets other greenlets run until the socket has data. Raises ``TimeoutError`` if none arrives in time."""
    sys.modules["gevent.socket"].wait_read(descriptor, seconds)
