"""For each line `SERVICE COUNT`, this program sends requests to the instances that its cache chooses.

It prints their outcomes as JSON.
"""

import json
import sys
from functools import cache
from http.client import HTTPConnection
from urllib.parse import urlsplit

from chora_manifest_client import CachedRegistry, ManifestClient

registry = CachedRegistry(ManifestClient())


@cache
def connection_to(url: str) -> HTTPConnection:
    return HTTPConnection(urlsplit(url).netloc, timeout=30)


def call(service: str) -> str:
    try:
        connection = connection_to(registry.get_service(service)["interfaces"]["REST"])
        connection.request("GET", "/python")
        return connection.getresponse().read().decode()
    except Exception as error:
        return f"failed: {error!r}"


for line in sys.stdin:
    name, count = line.split()
    print(json.dumps([call(name) for _ in range(int(count))]))
