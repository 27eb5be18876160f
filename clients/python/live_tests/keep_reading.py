"""Reads the instances of ``steady`` from memory every 10 ms until its input ends, then prints a report as JSON.

It prints ``started`` when a watch keeps them up to date, and each new set of states.
"""

import json
import sys
import threading

import live

from chora_manifest_client import CachedRegistry, ManifestClient


def await_end(end: threading.Event) -> None:
    sys.stdin.read()
    end.set()


def main() -> None:
    end = threading.Event()
    counts: set[int] = set()
    shown: list[list[str]] = []
    problems: list[str] = []
    reads = 0
    with ManifestClient(live.urls(), timeout=10) as client, CachedRegistry(client) as cache:
        cache.get_instances("steady")
        live.await_watches(cache)
        print("started", flush=True)
        threading.Thread(target=await_end, args=(end,), daemon=True).start()
        while not end.wait(0.01):
            try:
                records = cache.get_instances("steady")
            except Exception as problem:
                problems.append(repr(problem))
                continue
            reads += 1
            counts.add(len(records))
            states = sorted({each["status"] for each in records})
            if not shown or shown[-1] != states:
                shown.append(states)
                print(json.dumps(states), flush=True)
    print(json.dumps({"reads": reads, "counts": sorted(counts), "shown": shown, "problems": problems}))


if __name__ == "__main__":
    main()
