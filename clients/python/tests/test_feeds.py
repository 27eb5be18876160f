"""What a server learns from the streams of events that have ended."""

import time
import unittest

import support  # noqa: F401

from chora_manifest_client.serve.feeds import Feeds
from chora_manifest_client.serve.open_work import Grace, OpenWork, Work


def stream(path: str, seconds: float, has_lost_caller: bool = False) -> OpenWork:
    """Returns a stream that has been silent since its first event, for this many seconds."""
    work = OpenWork(Work.EVENT_STREAM)
    work.url, work.has_lost_caller = (path, ""), has_lost_caller
    work.arrived_at = work.sent_at = time.monotonic() - seconds
    return work


class LeftStreams(unittest.TestCase):
    def test_the_only_subscriber_of_a_quiet_feed_is_found_if_an_earlier_one_has_outlasted_the_grace(self) -> None:
        feeds = Feeds(Grace(600))
        for path, seconds in [("/feed", 700), ("/job", 60), ("/log", 700)]:
            feeds.note_end(stream(path, seconds, has_lost_caller=True))
        feeds.note_end(stream("/log", 60))
        young = [stream(path, 10) for path in ("/feed", "/job", "/log")]
        self.assertEqual(feeds.find(young), {young[0]})
