"""Sends the samples of ``samples.ts`` through the Python clients and their test registry, for ``python.gate.test.ts``."""

import asyncio
import inspect
import json
import sys
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from chora_manifest_client import Check, ManifestClient, ServiceRecord
from chora_manifest_client.testing import TestRegistry

given = json.loads(sys.argv[1])


def steps_for(url, body):
    """Returns the result of each step by its name, or the text of its error."""
    path = f"/v1/services/{body['name']}/{body['id']}"
    optional = {field: value for field, value in body.items() if field not in given["plain"]}
    arguments = {("instance_id" if field == "id" else field): value for field, value in body.items()}
    # A kept candidate confirms its handovers by default, which would add a field to the sample.
    arguments.setdefault("confirms_handover", False)

    def call(method, path, sent=None):
        data = None if sent is None else json.dumps(sent).encode()
        request = Request(url + path, data, {"Content-Type": "application/json"}, method=method)
        with urlopen(request, timeout=30) as response:
            return json.load(response)

    def read():
        call("POST", "/v1/services", given["plain"])
        call("POST", "/v1/services", body)
        return call("GET", path)

    def watched():
        # The election of a candidate is a change of its own, after the registration.
        records = [change["record"] for change in call("GET", "/v1/history")["changes"]]
        return next(record for record in records if record.get("changed") != ["leader"])

    def register():
        with ManifestClient(url) as client:
            client.register(**arguments)
            return call("GET", path)

    def registered():
        with ManifestClient(url) as client, client.registered(**arguments):
            return call("GET", path)

    async def async_register():
        async with ManifestClient(url) as client:
            await client.register_async(**arguments)
            return call("GET", path)

    async def async_registered():
        async with ManifestClient(url) as client, client.registered_async(**arguments):
            return call("GET", path)

    steps = {
        "read": read,
        "selected": lambda: call("GET", f"{path}?fields={','.join(body)}"),
        "watched": watched,
        "updated": lambda: call("PATCH", path, given["update"]),
        "sent back": lambda: call("PATCH", path, call("GET", path)),
        "optional fields updated": lambda: call("PATCH", path, dict(list(optional.items())[-1:])),
        "register": register,
        "registered": registered,
        "async register": lambda: asyncio.run(async_register()),
        "async registered": lambda: asyncio.run(async_registered()),
    }
    results = {}
    for name, step in steps.items():
        try:
            results[name] = step()
        except HTTPError as error:
            results[name] = error.read().decode()
        except Exception as error:
            results[name] = repr(error)
    return results


names = {kind.__name__: sorted(kind.__annotations__) for kind in (ServiceRecord, Check)}
for method in ("register", "registered", "update", "register_async", "registered_async", "update_async"):
    names[f"ManifestClient.{method}"] = list(inspect.signature(getattr(ManifestClient, method)).parameters)

steps = {}
for title, sample in given["samples"].items():
    with TestRegistry() as registry:
        steps[title] = steps_for(registry.url, sample)

print(json.dumps({"names": names, "steps": steps}))
