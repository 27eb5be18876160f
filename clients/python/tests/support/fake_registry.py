"""The registry of ``chora_manifest_client.testing``, which also fails as a test tells it, and records all requests."""

from collections.abc import Callable
from typing import Any

from patience import await_that

from chora_manifest_client.testing.rest import RestApi
from chora_manifest_client.testing.state import State

from .records import record
from .scripted_server import Behaviour, Received, ScriptedServer


class FakeRegistry:
    def __init__(self, heartbeat_interval: float = 0.02) -> None:
        self.state = State({"heartbeat_interval": heartbeat_interval})
        self.api = RestApi(self.state)
        self.log: list[tuple[str, str]] = []
        self.bodies: list[Any] = []
        #: Called first for each request. If it returns a behaviour, that is the response.
        self.instead: Callable[[Received], Behaviour | None] | None = None
        self.server = ScriptedServer(self._respond)
        self.url = self.api.url = self.server.url

    @property
    def listed(self) -> dict[tuple[str, str], dict[str, Any]]:
        return self.state.instances

    @property
    def heartbeat_interval(self) -> float:
        return self.state.ttl["heartbeat_interval"]

    @heartbeat_interval.setter
    def heartbeat_interval(self, seconds: float) -> None:
        self.state.ttl["heartbeat_interval"] = seconds

    def list_instance(self, name: str, id: str, status: str = "up", **more: Any) -> None:
        """Registers an instance that needs no heartbeats, or changes it."""
        with self.state.changed:
            kind = "status" if (name, id) in self.listed else "registered"
            ttl = dict(self.state.ttl)
            self.state._change(kind, {**record(name, id, status), "ttl": ttl, "lease_id": self.state.revision + 1, **more})

    def remove_instance(self, name: str, id: str, kind: str = "deregistered") -> None:
        with self.state.changed:
            self.state._remove((name, id), kind)

    def lose_everything(self) -> None:
        """As if the registry had been set up again without its data. Watches end."""
        self.state.lose_data()

    def end_watches(self) -> None:
        self.state.end_streams()

    @property
    def requests(self) -> list[str]:
        """Paths of all requests but watches."""
        return [path for _, path in self.log if not path.startswith("/v1/watch")]

    @property
    def watches(self) -> list[str]:
        """Paths of all watches that were requested."""
        return [path for _, path in self.log if path.startswith("/v1/watch")]

    def count(self, method: str) -> int:
        return sum(1 for each, _ in self.log if each == method)

    def await_count(self, method: str, at_least: int) -> None:
        """Waits until so many requests with this method have arrived."""
        self.await_that(lambda: self.count(method) >= at_least)

    def await_that(self, condition: Callable[[], bool]) -> None:
        try:
            await_that(condition)
        except AssertionError as error:
            error.add_note(f"requests so far: {self.log}")
            raise

    def _respond(self, request: Received) -> Behaviour:
        behaviour = self.instead(request) if self.instead is not None else None
        if behaviour is None:
            if request.method == "POST":
                self.bodies.append(request.json)
            behaviour = self.api.respond(request.method, request.path, request.headers, request.body)
        self.log.append((request.method, request.path))
        return behaviour

    def stop(self) -> None:
        self.end_watches()
        self.server.stop()
