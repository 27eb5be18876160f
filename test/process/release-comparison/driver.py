"""Calls by name as driver.mjs does, with the client that PYTHONPATH finds."""

import asyncio
import json
import sys
from collections.abc import Callable, Iterator
from typing import Any

import aiohttp
import httpx
import requests

from chora_manifest_client import ManifestClient
from chora_manifest_client.for_aiohttp import ServiceMiddleware
from chora_manifest_client.for_httpx import ServiceTransport
from chora_manifest_client.for_requests import ServiceAdapter

Request = dict[str, Any]


def headers_of_calls(request: Request) -> Iterator[dict[str, str]]:
    return ({**request["headers"], "x-call": str(number)} for number in range(request["count"]))


def outcome_of(send: Callable[..., Any], request: Request, **arguments: Any) -> str:
    try:
        response = send(request["method"], request["url"], **arguments)
        return f"{response.status_code} {response.text}"
    except Exception as error:
        return type(error).__name__


def with_httpx(client: ManifestClient, request: Request) -> list[str]:
    transport = ServiceTransport(client, transport=httpx.HTTPTransport(verify=False), **request["options"])
    with httpx.Client(transport=transport, timeout=60, follow_redirects=True) as http:
        body = request.get("body")
        return [outcome_of(http.request, request, headers=each, content=body) for each in headers_of_calls(request)]


def with_requests(client: ManifestClient, request: Request) -> list[str]:
    with requests.Session() as session:
        session.mount("http://", ServiceAdapter(client, **request["options"]))
        body = request.get("body")
        return [outcome_of(session.request, request, headers=each, data=body) for each in headers_of_calls(request)]


def with_aiohttp(client: ManifestClient, request: Request) -> list[str]:
    async def call(session: aiohttp.ClientSession, headers: dict[str, str]) -> str:
        try:
            response = await session.request(request["method"], request["url"], headers=headers, data=request.get("body"))
            return f"{response.status} {await response.text()}"
        except Exception as error:
            return type(error).__name__

    async def call_all() -> list[str]:
        async with aiohttp.ClientSession(middlewares=[ServiceMiddleware(client, **request["options"])]) as session:
            return [await call(session, headers) for headers in headers_of_calls(request)]

    return asyncio.run(call_all())


LIBRARIES = {"httpx": with_httpx, "requests": with_requests, "aiohttp": with_aiohttp}

for line in sys.stdin:
    asked = json.loads(line)
    with ManifestClient(discover=False, environment=asked.get("environment")) as manifest:
        print(json.dumps(LIBRARIES[asked["library"]](manifest, asked)), flush=True)
