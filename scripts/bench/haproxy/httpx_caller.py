"""Reads a number of calls from each line of its input, makes them by name, and prints how many have failed."""

import asyncio
import sys
from typing import Iterator

import httpx
from support.http_libraries import Send, sender

from chora_manifest_client import ManifestClient


async def failures_of(send: Send, url: str, numbers: Iterator[int]) -> int:
    failures = 0
    for number in numbers:
        method, body = ("GET", None) if number % 4 else ("POST", b"order")
        try:
            failures += await send(method, url, body, None) != 200
        except httpx.TransportError:
            failures += 1
    return failures


async def main(service: str, calls_at_once: str, timeout: str) -> None:
    async with sender("httpx-async", ManifestClient(), float(timeout)) as send:
        while line := await asyncio.to_thread(sys.stdin.readline):
            numbers = iter(range(int(line)))
            callers = [failures_of(send, f"http://{service}/", numbers) for _ in range(int(calls_at_once))]
            print(sum(await asyncio.gather(*callers)))


asyncio.run(main(*sys.argv[1:]))
