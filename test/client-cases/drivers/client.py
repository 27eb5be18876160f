"""Does for the test server what ``drivers.ts`` describes, with the Python client."""

import json
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from chora_manifest_client import CachedRegistry, ManifestClient, ManifestError


def show(value):
    print(json.dumps(value), flush=True)


def result_of(call):
    try:
        return call()
    except ManifestError as error:
        return {"error": error.error_code}


def attempt(call):
    show(result_of(call))


task, urls, timeout = sys.argv[1], sys.argv[2], float(sys.argv[3])
# Not an Event: the handler would wait forever for its lock if the signal interrupted a wait for it.
signals = []
signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
client = ManifestClient(urls, timeout=timeout)
if task == "list":
    attempt(lambda: [record["id"] for record in client.list_services()])
elif task == "closed":
    client.close()
    attempt(client.list_services)
elif task == "register":
    attempt(lambda: client.register("web", "1.0.0", {"REST": "http://web"}))
elif task == "many":
    for _ in range(30):
        with ManifestClient(urls, timeout=timeout) as each:
            each.get_instances("web")
    show("done")
elif task == "burst":
    with ThreadPoolExecutor(30) as threads:
        show(list(threads.map(result_of, [client.list_services] * 30)))
elif task == "choose":
    show([client.get_service("web")["id"] for _ in range(200)])
elif task in ("keep", "update"):
    web = client.registered(
        "web", "1.0.0", {"REST": "http://web"}, instance_id="web-1", interval=0.1, keep_trying=True
    )
    with web as kept:
        show(f"registered {kept.id}")
        if task == "update":
            client.update("web", kept.id, version="2.0.0")
        was_superseded = False
        while not signals:
            time.sleep(0.02)
            if kept.manager.is_superseded and not was_superseded:
                was_superseded = True
                show("superseded")
elif task == "several":
    with ExitStack() as stack:
        for instance_id in ("web-3", "web-2", "web-1"):
            stack.enter_context(client.registered("web", "1.0.0", {"REST": "http://web"}, instance_id=instance_id))
        show("registered")
        while not signals:
            time.sleep(0.02)
elif task == "follow":
    registry = CachedRegistry(client)
    last = None
    while not signals:
        ids = [record["id"] for record in registry.get_instances("web")]
        if ids != last:
            show(ids)
        last = ids
        time.sleep(0.02)
    registry.close()
client.close()
