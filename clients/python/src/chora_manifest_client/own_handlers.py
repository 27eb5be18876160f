"""Keeps the client's signal handlers out of forked children, which get the handlers that the program had before.

An inherited handler cannot do this itself: Python runs it only between two steps of the interpreter, and never during a
long computation in C. Python also forgets the signals that reach a handler in the first moments of a child. So the signals
are blocked during the fork, and the child unblocks them when its handlers are in place.
"""

import os
import signal
import threading
from collections.abc import Callable, Mapping
from types import FrameType
from typing import Any

from .loop_signals import LoopSignals

SIGNALS = (signal.SIGTERM, signal.SIGINT)


class OwnHandler:
    """A signal handler that works only for the process that has created it."""

    def __init__(self, handle: Callable[[int, FrameType | None], None], earlier: Mapping[int, Any]) -> None:
        """``earlier`` has the handler that this one replaces for each signal."""
        self._handle = handle
        self._pid = os.getpid()
        self.earlier = earlier

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a forked child of the one that has created the handler."""
        return os.getpid() != self._pid

    def __call__(self, number: int, frame: FrameType | None) -> None:
        # A child still gets here if uWSGI has forked it without the hooks, or if the program's handler calls this one.
        if self.is_inherited:
            call_handler(self.earlier.get(number, signal.SIG_IGN), number, frame)
        else:
            self._handle(number, frame)


def call_handler(handler: Any, number: int, frame: FrameType | None) -> None:
    """Does what the signal would do with this handler, which is a result of ``signal.getsignal``."""
    if callable(handler):
        LoopSignals.pass_on(number)
        handler(number, frame)
    elif handler is signal.SIG_DFL:
        signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)
        # The first process of a container ignores signals that it does not handle.
        if os.getpid() == 1:
            os._exit(128 + number)


_forking = threading.local()


def _block_signals() -> None:
    own = {number for number in SIGNALS if isinstance(signal.getsignal(number), OwnHandler)}
    # The set is stored first, because the call that blocks the signals can run a handler that raises an exception.
    _forking.blocked = own.difference(signal.pthread_sigmask(signal.SIG_BLOCK, ()))
    signal.pthread_sigmask(signal.SIG_BLOCK, _forking.blocked)


def _unblock_signals() -> None:
    signal.pthread_sigmask(signal.SIG_UNBLOCK, vars(_forking).pop("blocked", ()))


def _restore_in_child() -> None:
    try:
        LoopSignals.abandon()
        for number in SIGNALS:
            while isinstance(handler := signal.getsignal(number), OwnHandler):
                signal.signal(number, handler.earlier.get(number, signal.SIG_DFL))
    finally:
        _unblock_signals()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_block_signals, after_in_parent=_unblock_signals, after_in_child=_restore_in_child)
