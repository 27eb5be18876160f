"""Keeps a forked process away from the connections, threads and locks of its parent.

Python's fork hooks are not enough: uWSGI forks without running them, and under gevent, threads survive a fork. So code calls
``check`` before it uses something that a parent may have created, and background work runs in a ``daemon_thread``.
"""

import os
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any, Protocol

from . import green


class _Forgetful(Protocol):
    def forget_after_fork(self) -> None:
        """Called in the child."""


_watched: weakref.WeakSet[Any] = weakref.WeakSet()

#: The process to which the state of the watched objects belongs.
_owner_pid = os.getpid()

#: By process id, a lock that no parent can have held, and the objects that still have the state of the parent.
_resets: dict[int, tuple[Any, list[_Forgetful]]] = {}

#: By thread id, the process that started each daemon thread that is a greenlet.
_greenlet_pids: dict[int, int] = {}


def watch(forgetful: _Forgetful) -> None:
    """Calls ``forget_after_fork`` in every child of this process, at the latest in the child's first ``check``."""
    check()
    _watched.add(forgetful)


def check() -> None:
    """Resets the watched objects if the process was forked. In a daemon thread of the parent, it never returns."""
    pid = os.getpid()
    # An exception would run the thread's cleanup, which would end watches and leaderships that belong to the parent.
    while _greenlet_pids and _greenlet_pids.get(threading.get_ident(), pid) != pid:
        time.sleep(3600)
    if pid != _owner_pid:
        _reset(pid)


def daemon_thread(task: Callable[[], object], name: str) -> threading.Thread:
    """Returns a thread that is not started yet, and that works only for this process."""
    check()
    pid = os.getpid()

    def run() -> None:
        if green.is_patched("threading"):
            _greenlet_pids[threading.get_ident()] = pid
        try:
            check()
            task()
        finally:
            _greenlet_pids.pop(threading.get_ident(), None)

    return _Thread(target=run, name=name, daemon=True)


class _Thread(threading.Thread):
    def start(self) -> None:
        super().start()
        if green.is_patched("threading"):
            # Lets gevent finish reporting the start. A fork before that fails an assertion in older versions of gevent.
            time.sleep(0)


def _reset(pid: int) -> None:
    global _owner_pid
    # Other threads wait for the reset. A signal handler or a finalizer that interrupts the reset continues it.
    lock, inherited = _resets.setdefault(pid, (threading.RLock(), []))
    with lock:
        if _owner_pid != pid and not inherited:
            inherited.extend(_watched)
        while last := inherited[-1:]:
            last[0].forget_after_fork()
            del inherited[-1:]
        _owner_pid = pid


def _after_fork_in_child() -> None:
    # The thread that forks is the child's own, as when a ``lead`` function uses multiprocessing.
    _greenlet_pids.pop(threading.get_ident(), None)
    check()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork_in_child)
