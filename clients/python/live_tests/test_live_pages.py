"""A list of several pages, against a live member that wants the bearer token of ``MANIFEST_TEST_TOKEN``."""

import os
import unittest
from concurrent.futures import ThreadPoolExecutor

import live
from patient_limits import raise_limits

from chora_manifest_client import ManifestClient

raise_limits()


class Pages(unittest.TestCase):
    def test_a_long_list_is_read_whole(self) -> None:
        client = self.enterContext(ManifestClient(live.urls(), os.environ["MANIFEST_TEST_TOKEN"]))
        ids = [f"crowd-{n:04}" for n in range(1_100)]

        def register(instance_id: str) -> str:
            return client.register("live-crowd", "1.0.0", {"CLI": "x"}, instance_id=instance_id)

        with ThreadPoolExecutor(16) as threads:
            list(threads.map(register, set(ids)))
        self.assertEqual([each["id"] for each in client.list_services(name="live-crowd")], ids)
