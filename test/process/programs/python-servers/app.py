"""A WSGI application that uses its client at import, so before its server forks. /KIND/NAME looks a service up."""

import asyncio
import json
import os
import time

from chora_manifest_client import CachedRegistry, ManifestClient

client = ManifestClient(timeout=30)
cache = CachedRegistry(client, cache_ttl=3600)
lookups = {"direct": client.get_service, "cached": cache.get_service}
if "WITH_GEVENT" not in os.environ:
    lookups["async"] = lambda name: asyncio.run(client.get_service_async(name))

for each in lookups.values():
    each("billing")
while cache.age("billing") != 0:
    time.sleep(0.01)


def look_up(kind, name):
    record = lookups[kind](name)
    return {"pid": os.getpid(), "name": record["name"], "version": record["version"]}


def application(environ, start_response):
    body = json.dumps(look_up(*environ["PATH_INFO"].split("/")[1:])).encode()
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]
