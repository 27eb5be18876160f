"""What the modules ``for_httpx``, ``for_httpx2``, ``for_requests`` and ``for_aiohttp`` share.

``call``, ``balancer``, ``outcomes``, ``circuit_breaker`` and ``outlier_detector`` have the rules of docs/calls-reference.md,
and do no I/O. The TypeScript client has the same rules, and both clients pass ``test/client-cases/call-cases.json``.
"""
