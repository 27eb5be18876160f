"""``client.serve``: the server runs in the calling thread, and a second thread registers it and later stops it."""

import logging
import os
import queue
import signal
import threading
import time
from collections.abc import Callable
from typing import Any

from .. import fork_safety
from ..end_reasons import reason_of_exception, reason_of_signal
from ..errors import ValidationError
from ..own_handlers import SIGNALS, OwnHandler
from ..registered import RegisteredInstance
from .definition import POLL_SECONDS, ROUTE_SECONDS, Definition
from .moving import following_address
from .open_work import Grace
from .servers import Server, control_of

_logger = logging.getLogger("chora_manifest_client")

#: If streams have used up the grace, the program's clean-up gets the grace once more, and at least this time.
_CLEAN_UP_SECONDS = 5.0


class ServerRun:
    """One run of a server as a service."""

    def __init__(
        self, registered: Callable[..., RegisteredInstance], service: Definition, server: Server, grace: float
    ) -> None:
        self._registered = registered
        self._service = service
        self._grace = Grace(grace)
        self._server = control_of(server, service.mark, self._grace)
        self._stopped = threading.Event()
        # A queue and not an event, because a signal handler may interrupt any line.
        self._end_reasons: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self._instance: RegisteredInstance | None = None
        self._failure: Exception | None = None

    def run(self) -> None:
        """Returns when the instance is deregistered and the server has stopped."""
        earlier: dict[int, Any] = {number: each for number in SIGNALS if (each := signal.getsignal(number)) is not None}
        handler = OwnHandler(lambda number, _: self._end(reason_of_signal(number)), earlier)
        is_main = threading.current_thread() is threading.main_thread()
        handled = [number for number, each in earlier.items() if is_main and each is not signal.SIG_IGN]
        for number in handled:
            signal.signal(number, handler)
        keeper = fork_safety.daemon_thread(self._keep, "manifest-serve")
        keeper.start()
        try:
            self._server.run(handler)
        except BaseException as error:
            self._end(reason_of_exception(error))
            raise
        finally:
            self._stopped.set()
            self._end(None)
            keeper.join()
            for number in handled:
                signal.signal(number, earlier[number])
        if self._failure is not None:
            raise self._failure

    def _end(self, reason: str | None) -> None:
        self._end_reasons.put(reason)
        if self._instance is not None:
            self._instance._stop_trying()

    def _keep(self) -> None:
        was_registered = False
        try:
            if address := self._wait_for_address():
                bound, host, port = address
                registration = self._service.at(host, port, self._server.has_tls, self._server.sees_requests)
                self._instance = self._registered(**registration)
                if not self._end_reasons.empty():
                    self._instance._stop_trying()
                with self._instance, following_address(self._service, self._instance, bound, host, port):
                    was_registered = True
                    self._instance.manager.note_reason(self._end_reasons.get())
        except Exception as error:
            if self._end_reasons.empty():
                self._failure = error
        finally:
            self._grace.begin()
            fork_safety.daemon_thread(self._enforce_grace, "manifest-serve-grace").start()
            if was_registered and not self._stopped.is_set():
                self._server.arrivals.wait_for_quiet(self._grace.seconds, self._server.catch_up)
            self._server.stop()

    def _wait_for_address(self) -> tuple[str, str, int] | None:
        """Returns the address on which the server listens, its host for others and its port, or ``None`` if the run ends."""
        while self._end_reasons.empty():
            bound = self._server.address()
            if isinstance(bound, (str, bytes)):
                message = "Other machines cannot reach a Unix socket. Let the server listen on a TCP port."
                raise ValidationError("validation_error", message, field="server")
            if bound and (host := self._service.host(bound[0])):
                return bound[0], host, bound[1]
            time.sleep(ROUTE_SECONDS if bound else POLL_SECONDS)
        return None

    def _enforce_grace(self) -> None:
        if self._stopped.wait(self._grace.seconds):
            return
        if self._server.cut_streams() and self._stopped.wait(max(self._grace.seconds, _CLEAN_UP_SECONDS)):
            return
        text = "service %r did not stop within %g s, so the process ends. If its requests need longer, raise grace"
        _logger.error(text, self._service.name, self._grace.seconds)
        self._server.reset_at_exit()
        # Python cannot interrupt the thread of a request, and a normal exit would wait for that thread.
        os._exit(1)
