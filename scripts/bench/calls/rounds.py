"""Does the same as rounds.mjs, with the library that the last argument names."""

import asyncio
import itertools
import json
import sys
import time
from collections.abc import Sequence

from support.http_libraries import Send, sender

from chora_manifest_client import ManifestClient

CALLS_IN_ROUND = 50
numbers = itertools.count()


async def rate_of(send: Send, bases: Sequence[str]) -> float:
    began = time.perf_counter()
    for number in itertools.islice(numbers, CALLS_IN_ROUND):
        status = await send("GET", f"{bases[number % len(bases)]}/invoices/{number}", None, None)
        assert status == 200, status
    return CALLS_IN_ROUND / (time.perf_counter() - began)


async def main(service: str, seconds: str, library: str) -> None:
    client = ManifestClient()
    addresses = [each["interfaces"]["REST"] for each in client.get_instances(service)]
    async with sender(library, None) as direct, sender(library, client) as named:
        ways = [("direct", direct, addresses), ("named", named, [f"http://{service}"])]
        pairs, end = [], time.monotonic() + float(seconds)
        while time.monotonic() < end:
            pairs.append({way: await rate_of(send, bases) for way, send, bases in ways})
            ways.reverse()
    print(json.dumps(pairs[len(pairs) // 5:]))


asyncio.run(main(*sys.argv[1:]))
