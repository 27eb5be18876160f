"""Signals that the program handles with ``loop.add_signal_handler``."""

import asyncio
import os
import signal
import socket
from collections.abc import Callable


class LoopSignals:
    """Withholds signals from an event loop until they are passed on.

    Python writes each signal to a file descriptor that the loop reads, whatever ``signal.signal`` has set. While a block of
    ``registered_async`` runs, this reads them instead. All methods are called in the main thread.
    """

    _current: LoopSignals | None = None

    def __init__(self, loop: asyncio.AbstractEventLoop, is_withheld: Callable[[int], bool]) -> None:
        self._loop = loop
        self._is_withheld = is_withheld
        self._owner_pid = os.getpid()
        self._blocks = 0
        self._loop_fd = -1
        self._reading, self._writing = socket.socketpair()
        self._reading.setblocking(False)
        self._writing.setblocking(False)
        loop.add_reader(self._reading, self._on_signals)

    @classmethod
    def enter(cls, loop: asyncio.AbstractEventLoop, is_withheld: Callable[[int], bool]) -> LoopSignals:
        """Called at the beginning of a block."""
        current = cls._current
        if current is None or current._loop is not loop:
            cls.abandon()
            current = cls._current = cls(loop, is_withheld)
        current._blocks += 1
        current.take_over()
        return current

    def leave(self) -> None:
        """Called at the end of a block."""
        self._blocks -= 1
        if self._blocks > 0 or not self._is_in_use:
            return
        self.take_over()
        LoopSignals._current = None
        signal.set_wakeup_fd(self._loop_fd)
        self._loop.remove_reader(self._reading)
        self._read()
        self._close()

    def take_over(self) -> bool:
        """Returns false if the loop read the signals until now: ``add_signal_handler`` and uvloop set the file descriptor."""
        if not self._is_in_use:
            return True
        latest_fd = signal.set_wakeup_fd(self._writing.fileno())
        if latest_fd == self._writing.fileno():
            return True
        self._loop_fd = latest_fd
        return False

    @classmethod
    def pass_on(cls, number: int) -> None:
        """Calls the handler that the program has given to the event loop, if there is one."""
        current = cls._current
        if current is not None and current._is_in_use and current.take_over():
            current._write(number)

    @classmethod
    def abandon(cls) -> None:
        """Called if the event loop has ended within a block, and in a forked child, which must not write to its parent."""
        current, cls._current = cls._current, None
        if current is None:
            return
        latest_fd = signal.set_wakeup_fd(-1)
        if latest_fd != current._writing.fileno():
            signal.set_wakeup_fd(latest_fd)
        current._close()

    @property
    def _is_in_use(self) -> bool:
        return LoopSignals._current is self and self._owner_pid == os.getpid()

    def _close(self) -> None:
        self._reading.close()
        self._writing.close()

    def _on_signals(self) -> None:
        self.take_over()
        self._read()

    def _read(self) -> None:
        try:
            numbers = self._reading.recv(4_096)
        except BlockingIOError:
            return
        for number in numbers:
            if not self._is_withheld(number):
                self._write(number)

    def _write(self, number: int) -> None:
        if self._loop_fd != -1 and self._loop.is_running():
            os.write(self._loop_fd, bytes([number]))
