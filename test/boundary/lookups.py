"""Answers each line of JSON, which names a caller and a question, with the records that the caller gets of `web`.

A line with the key `registers` makes that registration instead.
"""

import json
import sys

from chora_manifest_client import CachedRegistry, ManifestClient

callers: dict[str, tuple[ManifestClient, CachedRegistry]] = {}

for line in sys.stdin:
    asked = json.loads(line)
    if "registers" in asked:
        ManifestClient(discover=False, timeout=60, **asked["settings"]).register(**asked["registers"])
        print("[]", flush=True)
        continue
    key = json.dumps(asked["settings"])
    if key not in callers:
        created = ManifestClient(discover=False, timeout=60, **asked["settings"])
        # Only the watch can change the result of a cache with this lifetime.
        callers[key] = created, CachedRegistry(created, 3600)
    client, cache = callers[key]
    records = (cache if asked["cached"] else client).get_instances("web", **asked["filters"])
    print(json.dumps([dict(record["interfaces"]) for record in records]), flush=True)
