"""Connects reporters with a client, which gives them their name and sends their reports."""

import os
import uuid
import weakref
from collections.abc import Callable
from typing import Literal

from .. import arguments, fork_safety
from ..client import ManifestClient
from ..member import Request
from .first_attempts import Fields
from .reporter import Reporter

type ReportAs = str | Literal[False] | None

#: The reporters of each client, by the option ``report_as``.
_reporters: weakref.WeakKeyDictionary[ManifestClient, dict[str | None, Reporter]] = weakref.WeakKeyDictionary()


def reporter_of(client: ManifestClient, report_as: ReportAs) -> Reporter | None:
    if report_as is False:
        return None
    name = None if report_as is None else arguments.service_name(report_as, "report_as")
    known = _reporters.setdefault(client, {})
    return known.get(name) or known.setdefault(name, _new_reporter(client, name))


def _new_reporter(client: ManifestClient, name: str | None) -> Reporter:
    # The reporter must not refer to the client, which could then never be collected.
    calls, leases, place = client._calls, weakref.ref(client._leases), client._own
    suffix = uuid.uuid4().hex[:8]

    def caller() -> Fields | None:
        own = known.own_instance if (known := leases()) else None
        calling = own
        if name is not None and not (own and own["name"] == name):
            # The process id tells forked workers apart.
            calling = {"name": name, "id": f"{name}-{suffix}-{os.getpid()}"}
            calling.update({"environment": place.name} if place.name else {})
        # The host agent has labelled an instance that was registered without an environment.
        return {"environment": place.told, **calling} if calling and place.told else calling

    def after(seconds: float, task: Callable[[], None]) -> None:
        def run() -> None:
            calls.environment.sleep(seconds)
            fork_safety.check()
            task()

        calls.environment.in_background(run)

    def send(report: Fields) -> None:
        calls.check_open()
        calls.call(Request("POST", "/v1/call-reports", body=arguments.json_body(report), is_notice=True))

    reporter = Reporter(calls.environment.monotonic, after, caller, send)
    fork_safety.watch(reporter)
    return reporter
