"""Does the same as caller.mjs, with httpx."""

import sys
import time
from threading import Thread

import httpx

from chora_manifest_client import ManifestClient
from chora_manifest_client.for_httpx import ServiceTransport

NAME, *SERVICES = sys.argv[1:]
HTTP = httpx.Client(transport=ServiceTransport(ManifestClient(), report_as=NAME), timeout=1)


def keep_calling(service: str) -> None:
    for _ in range(1_500):
        try:
            status = str(HTTP.get(f"http://{service}/").status_code)
        except httpx.TransportError:
            status = "failed"
        sys.stdout.write(f"{service} {status}\n")
        time.sleep(0.2)


THREADS = [Thread(target=keep_calling, args=(service,)) for service in SERVICES]
for thread in THREADS:
    thread.start()
for thread in THREADS:
    thread.join()
