"""Evaluates each line of the input with a client, and prints the result with the CPU time of the call."""

import itertools
import json
import sys
import time

from chora_manifest_client import ManifestClient


def enter(context):
    with context as value:
        return repr(value)


def until_synced(watch):
    with watch:
        return list(itertools.takewhile(lambda event: event.type != "synced", watch))


client = ManifestClient(sys.argv[1], timeout=60)
for line in sys.stdin:
    code = compile(line, "row", "eval")
    began = time.process_time()
    try:
        result = eval(code)
    except Exception as error:
        print(json.dumps({"error": repr(error)}))
    else:
        own_ms = 1000 * (time.process_time() - began)
        print(json.dumps({"text": repr(result), "ownMs": own_ms}))
