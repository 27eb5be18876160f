"""Carries IP packets between the devices wire1 to wire3 with delay and loss, because not every kernel has netem.

The device wireN has the address 10.77.0.N. The relay reads the file `cut` after each SIGHUP. If the file has two numbers,
the connections that the first host opens to the peer port of the second host lose all their packets.
"""

import fcntl
import os
import random
import select
import signal
import struct
import sys
import time
from collections import deque
from pathlib import Path

DELAY_SECONDS = float(sys.argv[1]) / 1000
LOSS = float(sys.argv[2])
PEER_PORT = 8503
TUNSETIFF = 0x400454CA
TUN_WITHOUT_HEADER = 0x1001

cut: list[int] = []


def open_device(host: int) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wire%d" % host, TUN_WITHOUT_HEADER))
    return device


def read_cut(*_: object) -> None:
    cut[:] = map(int, Path("cut").read_text().split())


def is_cut(packet: bytes) -> bool:
    source, target = packet[15], packet[19]
    source_port, target_port = struct.unpack_from("!HH", packet, 4 * (packet[0] & 15))
    return (cut == [source, target] and target_port == PEER_PORT) or (cut == [target, source] and source_port == PEER_PORT)


def main() -> None:
    devices = {host: open_device(host) for host in (1, 2, 3)}
    under_way: deque[tuple[float, bytes]] = deque()
    chance = random.Random(1)
    signal.signal(signal.SIGHUP, read_cut)
    print("ready", flush=True)
    while True:
        timeout = max(0.0, under_way[0][0] - time.monotonic()) if under_way else None
        for device in select.select(list(devices.values()), [], [], timeout)[0]:
            packet = os.read(device, 65_535)
            is_ipv4 = packet[0] >> 4 == 4
            if not is_ipv4 or packet[19] not in devices or is_cut(packet):
                continue
            if chance.random() < LOSS:
                print("lost", flush=True)
            else:
                under_way.append((time.monotonic() + DELAY_SECONDS, packet))
        while under_way and under_way[0][0] <= time.monotonic():
            packet = under_way.popleft()[1]
            os.write(devices[packet[19]], packet)


main()
