"""Remembers in which environment this process has registered, which is the environment of its clients without a setting.

A registration counts even after its end and after its client is closed, so that the last calls of a program do not move to
production. A forked process begins with the registrations of its parent. ``process-registrations.ts`` has the same rules.
"""

from collections.abc import Iterable

from .address import Address
from .caller import PLAIN, Caller
from .recent_map import RecentMap


class _AtAddress:
    """What the process has registered through the clients that have one address.

    It takes no lock, so that signal handlers and forked processes can use it. Each change is one operation on a dictionary.
    """

    def __init__(self) -> None:
        self._first: dict[str, tuple[str, str]] = {}
        #: The latest label of the first instance, and that of all later ones. ``PLAIN`` stands for no label, or for several.
        self.labels: dict[str, Caller] = {}

    def note(self, instance: tuple[str, str], label: Caller) -> None:
        if self._first.setdefault("instance", instance) == instance and "later" not in self.labels:
            self.labels["first"] = label
        elif self.labels.setdefault("later", label) != label:
            self.labels["later"] = PLAIN

    def forget(self) -> None:
        self._first, self.labels = {}, {}


#: Only a test suite sees more addresses. Open clients keep what they know of an address that is dropped.
_by_address: RecentMap[_AtAddress] = RecentMap(2_000)


class ProcessRegistrations:
    """The registrations at one registry. Two clients are at the same registry if they were given a common address."""

    def __init__(self, addresses: Iterable[Address]) -> None:
        self._addresses = [_by_address.setdefault(each, _AtAddress()) for each in addresses]

    @property
    def caller(self) -> Caller:
        """The label that all registrations state, or else ``PLAIN``."""
        labels: set[Caller] = set()
        for each in self._addresses:
            labels.update(each.labels.values())
        return labels.pop() if len(labels) == 1 else PLAIN

    def note(self, name: str, instance_id: str, label: str | None) -> None:
        """Takes the label of a registration or an update. A new label of the only instance replaces its earlier one."""
        for each in self._addresses:
            each.note((name, instance_id), label or PLAIN)


def forget_registrations(port: int) -> None:
    """Lets a test begin without the registrations of the earlier tests whose registries had this port."""
    for address, known in _by_address.items():
        if isinstance(address, Address) and address.port == port:
            known.forget()
