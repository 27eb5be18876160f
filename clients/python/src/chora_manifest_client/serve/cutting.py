"""Cuts connections off with a reset. After an orderly close, a response without a length would look complete."""

import os
import selectors
import socket
import struct
from contextlib import suppress
from typing import Any

_NO_LINGER = struct.pack("HH" if os.name == "nt" else "ii", 1, 0)


def reset_at_close(connection: Any) -> None:
    """The reset is also sent if the connection closes because the process ends."""
    # The transport of a TLS connection that has just closed has no socket.
    with suppress(OSError, AttributeError):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _NO_LINGER)


def shut_down(connection: socket.socket, how: int) -> None:
    """Wakes a thread that waits for the connection."""
    # The method of a TLS socket would also end the encryption, while its handler still uses the socket.
    with suppress(OSError):
        socket.socket.shutdown(connection, how)


def reset(connection: socket.socket) -> None:
    """Resets a connection that another thread uses, and must not close meanwhile. That thread's next write fails.

    Only a close sends a reset, but a closed descriptor could be reused. So a broken socket takes over the descriptor.
    """
    reset_at_close(connection)
    try:
        with socket.socket(fileno=os.dup(connection.fileno())) as original, selectors.DefaultSelector() as writable:
            broken, peer = socket.socketpair()
            with broken:
                peer.close()
                os.dup2(broken.fileno(), connection.fileno(), inheritable=False)
            writable.register(original, selectors.EVENT_WRITE)
            # A thread that waits in a call keeps the connection open. If it writes, the reset overtakes the orderly end.
            shut_down(original, socket.SHUT_RD if writable.select(0) else socket.SHUT_RDWR)
    except OSError:  # Windows cannot duplicate a socket in this way.
        shut_down(connection, socket.SHUT_RDWR)
