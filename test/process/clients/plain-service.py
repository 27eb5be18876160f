"""A service that sends its own heartbeats, with the client calls of the quick reference's complete example."""

import signal
import sys
import threading
from types import FrameType

from chora_manifest_client import ManifestClient

NAME = "plain-service"

client = ManifestClient(manifest_url=sys.argv[1])
instance_id = client.register(
    name=NAME,
    version="1.0.0",
    interfaces={"REST": "http://0.0.0.0:9000", "CLI": "plain"},
    metadata={"description": "Sends its own heartbeats", "dependencies": ["manifest"], "tags": ["plain"]},
)
stopped = threading.Event()


def send_heartbeats() -> None:
    while not stopped.wait(0.2):
        client.heartbeat(NAME, instance_id)


def stop(_signal: int, _frame: FrameType | None) -> None:
    stopped.set()
    heartbeats.join()
    client.deregister(NAME, instance_id)
    sys.exit(0)


heartbeats = threading.Thread(target=send_heartbeats, daemon=True)
heartbeats.start()
signal.signal(signal.SIGTERM, stop)
signal.signal(signal.SIGINT, stop)
print(instance_id, client.get_service("manifest")["interfaces"]["REST"])
while True:
    signal.pause()
