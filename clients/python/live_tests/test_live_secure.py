"""Three members with ``--secure``. The last test ends the first of them."""

import asyncio
import functools
import json
import os
import signal
import ssl
import unittest
import urllib.request
from pathlib import Path
from typing import Any
from unittest import mock

from live import await_watches, urls
from patience import PATIENCE_SECONDS, await_that
from patient_limits import raise_limits

from chora_manifest_client import CachedRegistry, ManifestClient, UnauthorizedError, UnavailableError, ValidationError
from chora_manifest_client.member import Member

CA = Path(os.environ["MANIFEST_CA_FILE"])
TOKEN = Path(os.environ["MANIFEST_AUTH_TOKEN_FILE"])
ADMIN = os.environ["MANIFEST_TEST_TOKEN"]
CLI = {"CLI": "billing"}

raise_limits()


def as_admin(method: str, path: str, body: Any = None) -> Any:
    """Without the client, and with the strict checks of Python's default context."""
    context = ssl.create_default_context(cafile=CA)
    headers = {"Authorization": f"Bearer {ADMIN}", "Content-Type": "application/json"}
    request = urllib.request.Request(urls()[1] + path, body and json.dumps(body).encode(), headers, method=method)
    with urllib.request.urlopen(request, context=context, timeout=PATIENCE_SECONDS) as response:
        return json.loads(response.read() or "null")


def replace_token(name: str) -> None:
    created = as_admin("POST", "/v1/tokens", {"name": name, "write": ["billing-*"]})
    TOKEN.with_suffix(".new").write_text(next(each for each in created.values() if str(each).startswith("mft_")))
    TOKEN.with_suffix(".new").replace(TOKEN)


def works(client: ManifestClient) -> bool:
    try:
        return isinstance(client.list_services(), list)
    except UnavailableError:
        return False


class Secured(unittest.TestCase):
    def test_1_errors_name_the_fix(self) -> None:
        with ManifestClient(urls(), "") as client, self.assertRaises(UnauthorizedError):
            client.list_services()
        with mock.patch.dict(os.environ, MANIFEST_CA_FILE=""), ManifestClient(urls(), ADMIN, retries=0) as client:
            self.assertRaisesRegex(UnavailableError, "not trusted.*MANIFEST_CA_FILE", client.list_services)
        for path in (CA.with_name("missing"), Path(__file__)):
            with self.assertRaisesRegex(ValidationError, "cannot be used.*chora-manifest ca"):
                ManifestClient(urls(), ca_file=path)

    def test_2_follows_the_ca_file(self) -> None:
        path, other = CA.with_name("changing.pem"), os.environ["MANIFEST_TEST_OTHER_CA"]
        path.write_text(other)
        with ManifestClient(urls()[0], ADMIN, retries=0, discover=False, ca_file=path) as client:
            self.assertFalse(works(client))
            path.write_text(CA.read_text(), encoding="utf-8-sig")
            await_that(lambda: works(client), "the new CA is trusted")
            path.write_text(other)
            await_that(lambda: not works(client), "the removed CA is no longer trusted")

    def test_3_everything_continues_with_a_rotated_token(self) -> None:
        replace_token("old")

        async def rotate(client: ManifestClient) -> None:
            billing = functools.partial(client.list_services, service=["billing-a", "billing-b"])
            cache = CachedRegistry(client, cache_ttl=600)
            with client.registered("billing-a", "1.0.0", CLI, interval=0.1), client.watch(service="billing-a") as events:
                async with client.registered_async("billing-b", "1.0.0", CLI, interval=0.1):
                    async with client.watch_async(service="billing-a") as async_events:
                        cache.get_instances("billing-a")
                        await_watches(cache)
                        replace_token("new")
                        as_admin("DELETE", "/v1/tokens/old")
                        watch = async_events._reader._watch
                        await_that(lambda: watch._has_failed, "the member has ended the watch")
                        seen = {each["id"]: each["last_heartbeat"] for each in billing()}
                        self.assertEqual(len(seen), 2)
                        while any(seen[each["id"]] == each["last_heartbeat"] for each in billing()):
                            await asyncio.sleep(0.05)
                        added = await client.register_async("billing-a", "1.0.0", CLI)
                        self.assertEqual((next(events).id, (await anext(async_events)).id), (added, added))
                        await_that(lambda: len(cache.get_instances("billing-a")) == 2, "the cache has the new instance")
            self.assertEqual([each["id"] for each in billing()], [added])

        with ManifestClient(urls()) as client:
            asyncio.run(asyncio.wait_for(rotate(client), 4 * PATIENCE_SECONDS))

    def test_4_a_call_in_progress_takes_the_new_token(self) -> None:
        replace_token("before")
        send = Member.send
        deleted: list[None] = []

        def rotate_and_send(*arguments: Any) -> Any:
            if not deleted:
                replace_token("during")
                deleted.append(as_admin("DELETE", "/v1/tokens/before"))
            return send(*arguments)

        with mock.patch.object(Member, "send", rotate_and_send), ManifestClient(urls()[1]) as client:
            self.assertEqual(client.register("billing-c", "1.0.0", CLI, instance_id="one"), "one")

    def test_5_finds_the_others_and_continues_there(self) -> None:
        with mock.patch.object(Member, "send", autospec=True, side_effect=Member.send) as send:
            with ManifestClient(urls()[0], ADMIN) as client:
                await_that(lambda: works(client) and client._calls.members.count == 3, "all members are known")
                os.kill(int(os.environ["MANIFEST_TEST_FIRST_PID"]), signal.SIGTERM)
                first = ManifestClient(urls()[0], ADMIN, retries=0, discover=False)
                with first:
                    await_that(lambda: not works(first), "the first member has ended")
                added = client.register("after", "1.0.0", CLI)
                self.assertEqual(asyncio.run(client.get_service_async("after"))["id"], added)
        first_headers = {call.args[0].address.port: call.args[2] for call in reversed(send.call_args_list)}
        with_token = [port for port, headers in first_headers.items() if "Authorization" in headers]
        self.assertEqual((len(first_headers), with_token), (3, [int(urls()[0].rpartition(":")[2])]))
