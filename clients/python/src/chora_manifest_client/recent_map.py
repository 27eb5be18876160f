"""A cache with a limited number of entries."""

from collections.abc import Hashable


class RecentMap[Value]:
    """Keeps the entries that were set or read last: at least half of ``max_entries``, and at most all of them.

    The cache has two generations, and drops the older one as a whole. It takes no lock, so that signal handlers can use it.
    A race between threads can only make it forget entries early.
    """

    def __init__(self, max_entries: int) -> None:
        self._half = max_entries // 2
        self._newer: dict[Hashable, Value] = {}
        self._older: dict[Hashable, Value] = {}

    def get(self, key: Hashable) -> Value | None:
        """Returns the value, or ``None`` if the cache does not have it."""
        value = self._newer.get(key)
        if value is None:
            value = self._older.get(key)
            if value is not None:
                self.set(key, value)
        return value

    def set(self, key: Hashable, value: Value) -> None:
        """Stores a value, which must not be ``None``."""
        self._make_room(key)
        self._newer[key] = value

    def setdefault(self, key: Hashable, value: Value) -> Value:
        """Stores a value unless the key has one, and returns the stored value. Threads that race get the same value."""
        known = self.get(key)
        self._make_room(key)
        return self._newer.setdefault(key, value if known is None else known)

    def items(self) -> list[tuple[Hashable, Value]]:
        """Returns all entries, which does not count as their use."""
        return list((self._older | self._newer).items())

    def _make_room(self, key: Hashable) -> None:
        if len(self._newer) >= self._half and key not in self._newer:
            self._older, self._newer = self._newer, {}
