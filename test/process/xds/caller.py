"""A stock grpcio client. For each line `TARGET METHOD COUNT`, it makes the calls at once and prints their outcomes as JSON."""

import json
import sys

import grpc

channels = {}


def outcome_of(call):
    if call.exception():
        return f"failed: {call.code().name}: {call.details()}"
    # The response has one short text field, behind a byte each for its tag and its length.
    return call.result()[2:].decode()


for line in sys.stdin:
    target, path, count = line.split()
    if target not in channels:
        channels[target] = grpc.insecure_channel(target)
    method = channels[target].unary_unary(path)
    calls = [method.future(b"", timeout=60) for _ in range(int(count))]
    print(json.dumps([outcome_of(call) for call in calls]), flush=True)
