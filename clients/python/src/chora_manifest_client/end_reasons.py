"""The reasons that a kept registration gives to the history when it ends.

The registry's explanation of an outage recognizes these words, so they must stay as they are.
"""

import signal
import sys

from .arguments import MAX_REASON_LENGTH


def reason_of_signal(number: int) -> str:
    """The program was asked to end."""
    return f"stopped by {signal.Signals(number).name}"


def reason_of_exception(error: BaseException | None) -> str | None:
    """Returns ``None`` if nothing failed, as when a task is cancelled or a generator is closed."""
    if isinstance(error, KeyboardInterrupt):
        return reason_of_signal(signal.SIGINT)
    if isinstance(error, SystemExit):
        # Python prints any other value, and exits with 1.
        code = 0 if error.code is None else int(error.code) if isinstance(error.code, int) else 1
        return f"exit code {code}"
    if isinstance(error, Exception):
        # The message can contain secrets, and every reader of the history would see them.
        return f"exception {type(error).__name__}"[:MAX_REASON_LENGTH]
    return None


def uncaught_exception() -> BaseException | None:
    """The exception whose traceback Python printed last. An interactive session survives it, so there it does not count."""
    error = None if hasattr(sys, "ps1") else getattr(sys, "last_exc", None)
    return error if isinstance(error, BaseException) else None
