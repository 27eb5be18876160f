"""Time that passes only when somebody sleeps."""

from collections.abc import Callable

from chora_manifest_client.environment import Environment


class FakeClock:
    """``background`` has the tasks that were started in the background. ``run_background`` runs them."""

    def __init__(self, chance: float = 1.0) -> None:
        self.now = 1_000.0
        self.sleeps: list[float] = []
        self.background: list[Callable[[], None]] = []
        self.environment = Environment(
            monotonic=lambda: self.now, sleep=self._sleep, random=lambda: chance, in_background=self.background.append
        )

    def run_background(self) -> None:
        while self.background:
            self.background.pop(0)()

    def _sleep(self, seconds: float) -> None:
        self.sleeps.append(seconds)
        self.now += seconds
