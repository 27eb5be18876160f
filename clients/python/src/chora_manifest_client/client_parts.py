"""The parts of a client that heartbeats need. The client imports the heartbeats, so they do not import the client."""

from typing import Protocol

from .call_threads import CallThreads
from .leases import Leases
from .registry_calls import RegistryCalls


class ClientParts(Protocol):
    """Each ``ManifestClient`` has these parts."""

    _calls: RegistryCalls
    _leases: Leases


class AsyncClientParts(ClientParts, Protocol):
    """A ``ManifestClient`` also has the threads for the heartbeats of an event loop."""

    _heartbeat_threads: CallThreads
