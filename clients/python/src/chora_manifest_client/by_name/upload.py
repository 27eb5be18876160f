"""Hands a stream or a large body to an HTTP library."""

from collections.abc import AsyncIterator, Iterator
from typing import Any

from .call import Call

#: A library applies its time limit to each piece as a whole. So an upload of small pieces lasts while it makes progress.
PIECE_BYTES = 65_536


class Upload:
    """Yields a body in small pieces, and tells the call when the reading of a stream begins."""

    def __init__(self, call: Call, chunks: Any, is_stream: bool) -> None:
        """``chunks`` is an iterable of bytes, or an asynchronous one. ``is_stream`` means that it can be read only once."""
        self._call, self._chunks, self._is_stream = call, chunks, is_stream
        #: Whether the program's own stream has raised an error, which can have the same class as one of the instance.
        self.has_failed = False

    def __iter__(self) -> Iterator[bytes]:
        self._call.is_final = self._is_stream
        try:
            for chunk in self._chunks:
                yield from _split(chunk)
        except Exception:
            self.has_failed = True
            raise

    async def __aiter__(self) -> AsyncIterator[bytes]:
        self._call.is_final = self._is_stream
        try:
            async for chunk in self._chunks:
                for piece in _split(chunk):
                    yield piece
        except Exception:
            self.has_failed = True
            raise


def _split(chunk: Any) -> Iterator[bytes]:
    return (chunk[at : at + PIECE_BYTES] for at in range(0, len(chunk), PIECE_BYTES))
