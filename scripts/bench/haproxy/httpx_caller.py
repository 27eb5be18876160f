"""Reads the arguments of ``failuresOf`` in callers.ts from each line of its input, and prints its result."""

import asyncio
import contextlib
import sys
from collections.abc import Iterator

import httpx
from support.http_libraries import Send, sender

from chora_manifest_client import ManifestClient


async def failures_of(send: Send, url: str, numbers: Iterator[int], has_limited_user: bool) -> int:
    failures = 0
    for number in numbers:
        if has_limited_user and number**3 % 1_013 < 253:
            with contextlib.suppress(httpx.TransportError):
                await send("GET", f"{url}limited/{number}", None, {"x-user": "limited"})
        method, body = ("GET", None) if number % 4 else ("POST", b"order")
        try:
            failures += await send(method, f"{url}{number}" if has_limited_user else url, body, None) != 200
        except httpx.TransportError:
            failures += 1
    return failures


async def main(service: str, calls_at_once: str, timeout: str) -> None:
    async with sender("httpx-async", ManifestClient(), float(timeout)) as send:
        while line := await asyncio.to_thread(sys.stdin.readline):
            count, has_limited_user = line.split()
            numbers, url = iter(range(int(count))), f"http://{service}/"
            callers = [failures_of(send, url, numbers, has_limited_user == "true") for _ in range(int(calls_at_once))]
            print(sum(await asyncio.gather(*callers)))


asyncio.run(main(*sys.argv[1:]))
