"""Forks under gevent, prints what the parent's greenlets did in the child, and waits for SIGTERM."""

from gevent import monkey, reinit

monkey.patch_all()

import ctypes
import os
import sys
import time

from app import cache, client

fork = os.fork if sys.argv[1] == "with" else ctypes.PyDLL(None).fork
losses = []
registration = client.registered("web", "1.0.0", {"CLI": "web"}, interval=0.05, handle_signals=True)

with registration, client.lock("job", on_lost=losses.append) as lock:
    manager = registration.manager
    before = manager.heartbeats + manager.failures
    reader, writer = os.pipe()
    if fork() == 0:
        reinit()
        time.sleep(0.2)  # The parent's timers end before this one.
        client.register("billing", "2.0.0", {"CLI": "billing"}, instance_id="billing-1", permanent=True)
        while cache.get_service("billing")["version"] != "2.0.0":
            time.sleep(0.01)
        attempts = manager.heartbeats + manager.failures - before
        os.write(writer, f"child: {attempts} heartbeats, {len(losses)} losses, held {lock.held}".encode())
        os._exit(0)
    os.close(writer)
    # This blocks all greenlets of the parent, so that the child could take the event from the parent's watch.
    report = os.read(reader, 100).decode()
    while cache.get_service("billing")["version"] != "2.0.0":
        time.sleep(0.01)
    print(f"{report}; parent: held {lock.held}", flush=True)
    time.sleep(600)
