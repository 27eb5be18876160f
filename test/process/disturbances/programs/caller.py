"""Does the same as caller.mjs with Python's HTTP libraries, and with the client that PYTHONPATH finds."""

import asyncio
import json
import sys
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import aiohttp
import httpx
import requests

from chora_manifest_client import ManifestClient
from chora_manifest_client.for_aiohttp import ServiceMiddleware
from chora_manifest_client.for_httpx import ServiceTransport
from chora_manifest_client.for_requests import ServiceAdapter

Message = dict[str, Any]

#: Sends a request. A library that blocks uses the given thread.
Send = Callable[[Message, ThreadPoolExecutor], Awaitable[Message]]


def describe_reply(response: Any, text: str) -> Message:
    return {"text": text, "url": str(response.url), "location": response.headers.get("location")}


def in_thread(request_with: Callable[..., Any], option_to_follow: str) -> Send:
    async def send(request: Message, thread: ThreadPoolExecutor) -> Message:
        options = {"headers": request["headers"], option_to_follow: request["method"] == "GET"}
        sending = partial(request_with, request["method"], request["url"], **options)
        response = await asyncio.get_running_loop().run_in_executor(thread, sending)
        return describe_reply(response, response.text)

    return send


def open_httpx(client: ManifestClient, timeout: float) -> Send:
    # Loading the certificates would stall the other callers, and no call uses TLS.
    transport = ServiceTransport(client, transport=httpx.HTTPTransport(verify=False))
    return in_thread(httpx.Client(transport=transport, timeout=timeout).request, "follow_redirects")


def open_requests(client: ManifestClient, timeout: float) -> Send:
    session = requests.Session()
    session.mount("http://", ServiceAdapter(client))
    return in_thread(partial(session.request, timeout=timeout), "allow_redirects")


def open_aiohttp(client: ManifestClient, timeout: float) -> Send:
    limits = aiohttp.ClientTimeout(sock_connect=timeout, sock_read=timeout)
    session = aiohttp.ClientSession(middlewares=[ServiceMiddleware(client)], timeout=limits)

    async def send(request: Message, _: ThreadPoolExecutor) -> Message:
        method = request["method"]
        response = await session.request(method, request["url"], headers=request["headers"], allow_redirects=method == "GET")
        return describe_reply(response, await response.text())

    return send


LIBRARIES = {"httpx": open_httpx, "requests": open_requests, "aiohttp": open_aiohttp}


async def run_lane(send: Send, queue: asyncio.Queue[Message]) -> None:
    thread = ThreadPoolExecutor(1)
    while True:
        request = await queue.get()
        try:
            reply = await send(request, thread)
        except Exception as error:
            reply = {"text": f"The call failed with {error!r}"}
        print(json.dumps({"serial": request["serial"], **reply}))


async def main() -> None:
    callers: dict[str, Send] = {}
    lanes: dict[tuple[str, int], asyncio.Queue[Message]] = {}
    # The event loop keeps only weak references to its tasks.
    tasks = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        request = json.loads(line)
        settings = request["settings"]
        service = settings["service"]
        if service not in callers:
            open_library = LIBRARIES[settings["library"]]
            callers[service] = open_library(ManifestClient(settings["registry"]), settings["attemptTimeoutMs"] / 1000)
        lane = (service, request["lane"])
        if lane not in lanes:
            lanes[lane] = asyncio.Queue()
            tasks.append(asyncio.create_task(run_lane(callers[service], lanes[lane])))
        lanes[lane].put_nowait(request)


asyncio.run(main())
