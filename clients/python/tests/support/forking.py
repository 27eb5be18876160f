"""Running something in a forked child."""

import os
import warnings
from collections.abc import Callable

from patience import in_time


def in_forked_child(run: Callable[[], None]) -> int:
    """The child's exit status: 0 where ``run`` returned, something else where it raised, and -1 where it hung."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        child = os.fork()
    if child == 0:
        try:
            run()
            os._exit(0)
        except BaseException:
            os._exit(1)
    return status_of_child(child)


def status_of_child(child: int) -> int:
    """Waits for the end of a forked child. If it hangs, this kills it and returns -1."""
    try:
        with in_time():
            return os.waitpid(child, 0)[1]
    except AssertionError:
        os.kill(child, 9)
        os.waitpid(child, 0)
        return -1
