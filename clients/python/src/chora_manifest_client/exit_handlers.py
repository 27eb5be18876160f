"""What happens to registered instances and waits when the program ends, or is asked to end by a signal."""

import asyncio
import atexit
import logging
import os
import signal
import sys
import threading
import time
from _thread import start_new_thread
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType
from typing import TYPE_CHECKING, Any

from . import green
from .end_reasons import reason_of_exception, reason_of_signal, uncaught_exception
from .errors import OutcomeUnknownError
from .loop_signals import LoopSignals
from .own_handlers import SIGNALS, OwnHandler, call_handler

if TYPE_CHECKING:
    from .heartbeats_async import AsyncHeartbeatManager

_logger = logging.getLogger("chora_manifest_client")

#: Between the deregistration and the signal. In this time, clients learn that the instance is gone, and the program
#: continues to serve them.
PROPAGATION_SECONDS = 0.2


class _SignalHandler(OwnHandler):
    """Handles one signal for all registrations of the process. The handler that was set before receives it last.

    If the program sets another handler, later registrations get a new one in front of it.
    """

    def __init__(self, number: int, previous: Any) -> None:
        super().__init__(self._on_signal, {number: previous})
        self._number = number
        self._previous = previous
        self._registrations: list[ExitHandlers] = []
        #: The program has not received the signal yet.
        self._is_delayed = False
        self._is_propagating = False

    @classmethod
    def current(cls, number: int) -> _SignalHandler | None:
        """Sets the handler, unless it is set."""
        previous: Any = signal.getsignal(number)
        # Signals that are ignored stay ignored, as under nohup. A handler that is not from Python cannot be called.
        if previous is None or previous is signal.SIG_IGN:
            return None
        if isinstance(previous, cls) and not previous.is_inherited:
            return previous
        handler = cls(number, previous)
        signal.signal(number, handler)
        return handler

    def join(self, registration: ExitHandlers) -> None:
        """Adds a registration."""
        self._registrations.append(registration)

    def leave(self, registration: ExitHandlers) -> None:
        """Restores the earlier handler after the last registration. A handler that the program has set since then stays."""
        self._registrations.remove(registration)
        if self._registrations or threading.current_thread() is not threading.main_thread():
            return
        if not self.is_replaced:
            signal.signal(self._number, self._previous)

    @property
    def is_replaced(self) -> bool:
        """Whether the program has set another handler since."""
        handler: Any = signal.getsignal(self._number)
        return handler is not self

    def _on_signal(self, _: int, frame: FrameType | None) -> None:
        registrations = list(self._registrations)
        is_repeated = any(each.is_releasing or each.is_propagating for each in registrations)
        if not self._is_delayed:
            for each in registrations:
                each.on_signal(self._number)
        if is_repeated:
            self._pass_on(frame)  # because the program should end at once
        else:
            self._is_delayed = True
            self.pass_on_delayed(frame)

    def pass_on_delayed(self, frame: FrameType | None = None) -> None:
        """Lets the program handle the signal, as soon as no registration needs more time."""
        if not self._is_delayed or self.is_inherited:
            return
        if any(each.is_registering or each.is_releasing for each in self._registrations):
            return
        if any(each.is_propagating for each in self._registrations) and self._begin_propagation():
            return
        self._is_delayed = False
        self._pass_on(frame)

    def _begin_propagation(self) -> bool:
        """Returns false if no thread can start."""
        if not self._is_propagating:
            try:
                # Not a `Thread`: the signal may have interrupted the start of another one, which has a lock.
                start_new_thread(self._propagate, ())
            except RuntimeError:
                return False
            self._is_propagating = True
        return True

    def _propagate(self) -> None:
        time.sleep(PROPAGATION_SECONDS)
        self._is_propagating = False
        for each in list(self._registrations):
            each.is_propagating = False
        if not self._is_delayed:
            return  # the block has ended
        # Only the main thread can handle the signal, so it is sent again.
        if sys.platform == "win32":
            signal.raise_signal(self._number)  # os.kill would end the process
        else:
            os.kill(os.getpid(), self._number)

    def _pass_on(self, frame: FrameType | None) -> None:
        call_handler(self._previous, self._number, frame)


class ExitHandlers:
    """Calls ``release`` at the exit of the interpreter and, optionally, on SIGTERM and SIGINT."""

    def __init__(
        self,
        release: Callable[[], bool],
        give_back: Callable[[], object],
        handle_signals: bool,
        note_reason: Callable[[str | None], None] = lambda reason: None,
    ) -> None:
        """Prepares the handlers. ``while_registering`` installs them.

        Args:
            release: deregisters an instance whose heartbeats have started, or whose registration got no response. Returns
                false if there was none.
            give_back: deregisters one whose heartbeats have not started.
            note_reason: is told why the program ends, before the instance is deregistered.
        """
        self._release = release
        self._give_back = give_back
        self._note_reason = note_reason
        #: The program has survived this exception, so it is not the reason of a later exit.
        self._earlier_exception = uncaught_exception()
        self._handle_signals = handle_signals
        self._is_active = False
        self._signal_handlers: list[_SignalHandler] = []
        #: Signals are handled after the response has arrived. A deregistration before that could be overtaken by the
        #: registration.
        self.is_registering = False
        #: The instance is being deregistered in the background because of a signal.
        self.is_releasing = False
        #: The instance was deregistered because of a signal, and clients may not know it yet.
        self.is_propagating = False
        #: The program was asked to end.
        self.is_signalled = False

    @contextmanager
    def while_registering(self) -> Iterator[None]:
        """Installs the handlers, and removes them if the registration fails."""
        self.is_registering = True
        try:
            self.install()
            yield
            self.is_registering = False
            if self.is_signalled:
                self._end()
                self._pass_on_delayed(self._signal_handlers)
        except BaseException as error:
            if self.is_signalled and isinstance(error, OutcomeUnknownError):
                self._give_back()
            self.is_registering = False
            self.remove()
            raise

    def install(self) -> None:
        """Does nothing if the handlers are installed."""
        if self._is_active:
            return
        self._is_active = True
        atexit.register(self._at_exit)
        if self._handle_signals and threading.current_thread() is not threading.main_thread():
            # As in tests of web frameworks, which run the service in another thread.
            self._handle_signals = False
            _logger.warning("handle_signals has no effect outside the main thread: end the with block on SIGTERM yourself")
        if self._handle_signals:
            for number in SIGNALS:
                handler = _SignalHandler.current(number)
                if handler is not None:
                    self._signal_handlers.append(handler)
                    handler.join(self)

    def remove(self) -> None:
        """Restores the earlier handlers after the last registration, and lets them handle delayed signals."""
        self._is_active = False
        atexit.unregister(self._at_exit)
        handlers, self._signal_handlers = self._signal_handlers, []
        for handler in handlers:
            handler.leave(self)
        self._pass_on_delayed(handlers)

    def on_signal(self, number: int) -> None:
        """Deregisters the instance, or prepares that."""
        self._note_reason(reason_of_signal(number))
        self.is_signalled = True
        if not self.is_registering:
            self._end()

    def _at_exit(self) -> None:
        error = uncaught_exception()
        if error is not self._earlier_exception:
            self._note_reason(reason_of_exception(error))
        self._release_if_active()

    def _release_if_active(self) -> bool:
        # A forked child has these handlers too. The manager ignores them there.
        return self._is_active and self._release()

    def _end(self) -> None:
        if self.is_releasing:
            return
        if green.is_in_event_loop():
            self.is_releasing = True
            green.spawn(self._release_in_greenlet)
        elif self._release_if_active():
            self.is_propagating = True

    def _release_in_greenlet(self) -> None:
        try:
            if self._release_if_active():
                self.is_propagating = True
        finally:
            self.is_releasing = False
            self._pass_on_delayed(self._signal_handlers)

    def _pass_on_delayed(self, handlers: list[_SignalHandler]) -> None:
        for handler in handlers:
            handler.pass_on_delayed()


class AsyncExitHandlers(ExitHandlers):
    """On a signal, the event loop continues. The program receives the signal after the instance is deregistered."""

    _loop_signals: LoopSignals | None = None

    def __init__(self, manager: AsyncHeartbeatManager, handle_signals: bool) -> None:
        super().__init__(manager.release, manager.give_back, handle_signals, manager.note_reason)
        self._manager = manager

    def install(self) -> None:
        self._loop = asyncio.get_running_loop()
        super().install()
        # On Windows, event loops have no signal handlers.
        if self._signal_handlers and self._loop_signals is None and sys.platform != "win32":
            self._loop_signals = LoopSignals.enter(self._loop, _is_withheld)

    def remove(self) -> None:
        self.is_releasing = False
        loop_signals, self._loop_signals = self._loop_signals, None
        if loop_signals is None:
            super().remove()
            return
        if any(handler.is_replaced for handler in self._signal_handlers) and not loop_signals.take_over():
            _logger.warning(
                "loop.add_signal_handler was called in the block of registered_async: call it before. "
                "Otherwise your service stops before it is deregistered"
            )
        try:
            super().remove()
        finally:
            loop_signals.leave()

    def _end(self) -> None:
        if self.is_releasing:
            return
        if self._manager.is_owner and self._loop.is_running():
            self.is_releasing = True
            # No thread can be started here: the signal may have interrupted the start of another one.
            self._loop.call_soon_threadsafe(self._begin_release)
        else:
            super()._end()

    def _begin_release(self) -> None:
        self._release_task = self._loop.create_task(self._release_and_pass_on())

    async def _release_and_pass_on(self) -> None:
        self.is_propagating = await asyncio.wrap_future(self._manager.release_in_thread())
        self.is_releasing = False
        self._pass_on_delayed(self._signal_handlers)


def _is_withheld(number: int) -> bool:
    return isinstance(signal.getsignal(number), _SignalHandler)
