"""How long a cache keeps instances that the registry does not confirm."""

from typing import NamedTuple


class KeepTimes(NamedTuple):
    """The limits of a cache, in seconds."""

    #: No instance is returned for longer than this after a member last confirmed it.
    outage: float = 24 * 3_600.0
    #: Services have this long to register again after the cache has found that the registry lost its data.
    loss: float = 300.0
    #: A full cache forgets what nobody has read for this long.
    idle: float = 300.0

    @classmethod
    def all_of(cls, seconds: float) -> KeepTimes:
        return cls(seconds, seconds, seconds)

    def idle_limit(self, is_full: bool) -> float:
        """A cache with room keeps what is rarely read, because the next read may come during an outage."""
        return self.idle if is_full else self.outage

    def after_loss(self, confirmed_at: float, now: float) -> Kept:
        """A loss of data often ends a long outage, and services can only register again once the new cluster runs. So their
        time counts from now."""
        return Kept(confirmed_at, min(now + self.loss, confirmed_at + self.outage))


class Kept(NamedTuple):
    """The times of the instances that a cache keeps after the registry has lost its data."""

    #: When the registry last listed these instances.
    confirmed_at: float
    #: When the cache removes these instances, unless their service has returned.
    until: float
