"""Keeps a token from crossing the network unencrypted because of a mistaken ``http://``.

A member that requires TLS refuses such a request, but the token has crossed the network by then. So the address first gets
one request without a token.
"""

import re
from collections.abc import Mapping

from .address import Address
from .connections import Connections, HttpResponse, NoResponseError, NotSentError

#: A member checks for TLS before it serves this path. A host agent knows the question by its header, and answers it itself.
_QUESTION_PATH = "/v1/cluster"
_QUESTION_HEADERS = {"Accept": "application/json; question=tls"}


class PlaintextGuard:
    """Remembers whether one address has shown that it serves requests without TLS. A refusal is not remembered."""

    def __init__(self, address: Address, connections: Connections) -> None:
        self._address = address
        self._connections = connections
        self._is_served = False

    def forget(self) -> None:
        """Call this if the server may have restarted with other options."""
        self._is_served = False

    def find_refusal(self, headers: Mapping[str, str], limit_seconds: float) -> HttpResponse | None:
        """Returns ``None`` if a request with these headers may be sent, or else the response to the question.

        Raises:
            NotSentError, NotHttpError, StaleConnectionError
        """
        if self._is_served or "Authorization" not in headers or self._address.scheme == "https" or self._address.is_loopback:
            return None
        sent = {**_QUESTION_HEADERS, **{name: value for name, value in headers.items() if name == "User-Agent"}}
        try:
            response = self._connections.exchange("GET", _QUESTION_PATH, sent, None, limit_seconds)
        except NoResponseError as problem:
            raise NotSentError(str(problem)) from problem
        self._is_served = is_served = self._serves_plaintext(response)
        return None if is_served else response

    def _serves_plaintext(self, response: HttpResponse) -> bool:
        # A server that is busy, or a proxy whose member is down, has not looked at the request.
        if response.status >= 500 or response.status in (408, 429):
            return False
        # A member checks the host name before it checks for TLS.
        if response.status == 403:
            return not re.search(rb'"required": *"tls"|"field": *"host"', response.body)
        # The TLS ports of nginx and of programs in Go respond in this way.
        if response.status == 400:
            return not re.search(rb"HTTP request .*to (an )?HTTPS", response.body)
        # A redirect to another path can lead to a login page, which a request with a token does not need.
        path = re.escape(self._address.base_path + _QUESTION_PATH)
        return not re.match(rf"(?i:https)://[^/]+{path}($|[?#])", response.headers.get("location", ""))
