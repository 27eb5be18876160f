"""Does the same as caller.mjs, with the library that the argument names."""

import asyncio
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from support.http_libraries import Send, sender

from chora_manifest_client import ManifestClient

LIBRARY = sys.argv[1]


async def call(send: Send, method: str, number: int) -> None:
    key, began = f"{LIBRARY}-{method}-{number}", time.time()
    try:
        status: object = await send(method, f"http://billing/{key}", key.encode() if method == "POST" else None, None)
    except Exception as error:
        status = repr(error)
    print(json.dumps({"id": key, "status": status, "beganMs": began * 1_000, "endedMs": time.time() * 1_000}))


async def main() -> None:
    async with sender(LIBRARY, ManifestClient(), 2, ThreadPoolExecutor(100)) as send:
        start, calls = time.monotonic(), []
        for number in range(15_000):
            await asyncio.sleep(start + number / 50 - time.monotonic())
            calls.append(asyncio.create_task(call(send, "GET" if number % 3 else "POST", number)))
        await asyncio.gather(*calls)


asyncio.run(main())
