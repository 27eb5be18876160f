"""Runs programs of the quick reference against a live cluster.

    run.py list
    run.py each REST_URL REST_URL…

The second one reads a JSON array from each line: the name of a program, the label of the services around it, and its
``MANIFEST_ENVIRONMENT``. An empty text stands for none. After the output of each program it prints the status with which the
program ended.

The programs themselves use http://localhost:8500, as the document says; the URLs are for looking at what they did.
"""

import json
import os
import signal
import sys

import paths  # noqa: F401, I001 (before all that import the client)
import client_api  # noqa: F401
import complete_example  # noqa: F401
import discovery  # noqa: F401
import patterns  # noqa: F401
import pitfalls  # noqa: F401
import quick_start  # noqa: F401
import troubleshooting  # noqa: F401
from programs import all_programs, blocks_without_program
from registry import Registry

LIMIT_SECONDS = 240


def main(arguments: list[str]) -> int:
    if arguments == ["list"]:
        print("\n".join(all_programs()))
        for block in blocks_without_program():
            print(f"no program runs {block}", file=sys.stderr)
        return 1 if blocks_without_program() else 0
    os.dup2(1, 2)
    for line in iter(sys.stdin.readline, ""):
        # Each program has a process of its own. To import everything again would take longer than most of them run.
        child = os.fork()
        if child == 0:
            run(arguments[1:], *json.loads(line))
            return 0
        _, status = os.waitpid(child, 0)
        print(f"\nended with status {status}", flush=True)
    return 0


def run(urls: list[str], name: str, label: str, variable: str) -> None:
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    signal.alarm(LIMIT_SECONDS)
    if variable:
        os.environ["MANIFEST_ENVIRONMENT"] = variable
    registry = Registry(urls, label)
    registry.clear()
    all_programs()[name].run(registry)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
