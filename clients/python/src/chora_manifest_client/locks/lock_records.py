"""Types of the responses about locks. They are plain dictionaries at run time."""

from __future__ import annotations

from typing import List

from ..typed_dict import TypedDict


class _LockHolderBase(TypedDict):
    owner: str
    fencing_token: int
    #: When the holder got the lock, in RFC 3339.
    since: str
    ttl: float


class LockHolder(_LockHolderBase, total=False):
    """The client that has a lock."""

    #: An operator has taken the lock away, and the holder has not released it yet. Absent otherwise.
    revoked: bool
    #: The node with whose token the lock was claimed. Only a list of locks has it.
    node: str


class _LockRecordBase(TypedDict):
    name: str
    #: The number of clients that wait for the lock.
    waiting: int
    #: The owners of the first 10 waiting clients, in the order in which they get the lock.
    next: List[str]


class LockRecord(_LockRecordBase, total=False):
    """A lock exists only while a client holds it or waits for it."""

    environment: str
    #: The holder is absent only in the pause after a restore.
    holder: LockHolder
