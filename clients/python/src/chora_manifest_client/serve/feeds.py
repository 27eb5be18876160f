"""Tells live feeds from long responses.

A stream of events does not say whether it has an end, and a long response looks like a live feed until it ends. But a route
that has once finished a stream serves responses.
"""

import logging
import re
import time
from collections.abc import Hashable, Sequence

from ..recent_map import RecentMap
from .open_work import Grace, OpenWork, Work

_logger = logging.getLogger("chora_manifest_client")

#: A stream that has sent nothing for this long counts as a feed if an old stream of its URL is silent too.
_QUIET_SECONDS = 3.0

#: A server remembers at least half of this many routes, and as many URLs.
_MAX_ROUTES = 200


class Feeds:
    """What one server has learnt about its GET streams of events."""

    def __init__(self, grace: Grace) -> None:
        self._grace = grace
        self._finite_routes: RecentMap[bool] = RecentMap(_MAX_ROUTES)
        #: The URLs at which a stream has outlasted the grace before its caller left.
        self._left_urls: RecentMap[bool] = RecentMap(_MAX_ROUTES)
        self._has_warned = False

    def note_end(self, work: OpenWork) -> None:
        """Call this when the program has ended a response. A feed ends too, but only after its subscriber has left."""
        if work.has_sent_events and not work.has_lost_caller:
            self._finite_routes.set(_guess_route(work), True)
        elif work.work is Work.EVENT_STREAM and work.has_lost_caller and work.arrived_at < self._grace.oldest_stream_at:
            self._left_urls.set(work.url, True)

    def find(self, open_work: Sequence[OpenWork]) -> set[OpenWork]:
        """Returns the streams of events that are taken for live feeds, and warns once if another one delays the stop."""
        oldest_at = self._grace.oldest_stream_at
        streams = [each for each in open_work if each.work is Work.EVENT_STREAM]
        silent = {each for each in streams if max(each.arrived_at, each.sent_at) < oldest_at}
        # A busy feed always has young subscribers too, so an old stream that still sends decides for its whole URL.
        unfinished = [each for each in streams if not self._finite_routes.get(_guess_route(each))]
        old = [each for each in unfinished if each.arrived_at < oldest_at]
        urls, quiet_urls = {each.url for each in old if each not in silent}, {each.url for each in old}
        # The only subscriber of a quiet feed is often young, because a proxy has ended its earlier stream.
        quiet_urls.update(each.url for each in unfinished if self._left_urls.get(each.url))
        quiet_since = time.monotonic() - _QUIET_SECONDS
        quiet = {each for each in streams if each.url in quiet_urls and max(each.arrived_at, each.sent_at) < quiet_since}
        feeds = silent.union(quiet, (each for each in streams if each.url in urls or each.is_mcp_feed))
        self._warn_of([each for each in unfinished if each not in feeds])
        return feeds

    def _warn_of(self, possible_feeds: Sequence[OpenWork]) -> None:
        if self._has_warned or not possible_feeds or not self._grace.has_clean_up_begun:
            return
        self._has_warned = True
        text = (
            "the stop waits for the stream of events at %r until the grace of %g s is over. If that stream is a live feed, "
            "end it in your clean-up, or set grace below the time after which your supervisor kills the process"
        )
        _logger.warning(text, possible_feeds[0].url[0], self._grace.seconds)


def _guess_route(work: OpenWork) -> Hashable:
    """Any later segment of a path can be an id, and so can a first one with a digit.

    A feed that is mistaken for a response only delays the stop, so paths count as one route if they have the same depth and
    the same beginning.
    """
    path, _ = work.url
    first, *others = path[1:].split("/")
    return len(others), "*" if re.search("[0-9]", first) else first
