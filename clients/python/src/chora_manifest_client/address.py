"""Addresses of members, as users write them."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from urllib.parse import urlsplit

from .errors import ValidationError

DEFAULT_URL = "http://localhost:8500"

_PLAIN = re.compile(r"[\x21-\x7e]*")


@dataclass(frozen=True)
class Address:
    """The REST address of one member."""

    scheme: str
    host: str
    port: int
    base_path: str

    @property
    def is_loopback(self) -> bool:
        host = self.host.lower()
        return host == "::1" or host == "localhost" or host.endswith(".localhost") or bool(re.fullmatch(r"127\.[\d.]+", host))

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.scheme}://{host}:{self.port}{self.base_path}"


def parse_addresses(value: str | Iterable[str]) -> tuple[Address, ...]:
    """Reads one URL, several separated by commas, or a list of them.

    Raises:
        ValidationError: ``field`` is ``manifest_url``.
    """
    if not isinstance(value, Iterable):
        raise _invalid("must be a string or a list of strings", type(value).__name__)
    parts = value.split(",") if isinstance(value, str) else list(value)
    urls = [part.strip() if isinstance(part, str) else part for part in parts]
    addresses = tuple(dict.fromkeys(_parse_address(url) for url in urls if url != ""))
    if not addresses:
        raise _invalid("names no member", "")
    return addresses


def _parse_address(url: object) -> Address:
    if not isinstance(url, str):
        raise _invalid("must contain strings", repr(url))
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError as problem:
        raise _invalid(f"cannot be read ({problem})", url) from problem
    if parts.username is not None or parts.password is not None:
        raise _invalid("must not contain credentials; pass auth_token instead", "")
    if parts.scheme not in ("http", "https") or not parts.hostname:
        raise _invalid("must begin with http:// or https:// and name a host", url)
    if parts.query or parts.fragment:
        raise _invalid("must not have a query or a fragment", url)
    if port == 0:
        raise _invalid("must not name port 0", url)
    if not _PLAIN.fullmatch(parts.netloc + parts.path):
        raise _invalid("must be ASCII without spaces; write other characters as %xx or, in the host, as xn--", url)
    base_path = parts.path.rstrip("/")
    base_path = base_path.removesuffix("/v1")
    return Address(parts.scheme, parts.hostname, port or (443 if parts.scheme == "https" else 80), base_path)


def _invalid(problem: str, url: str) -> ValidationError:
    got = f"; got {url!r}" if url else ""
    return ValidationError(
        "validation_error",
        f"manifest_url {problem}{got}. Write it as {DEFAULT_URL}, several separated by commas.",
        field="manifest_url",
        value=url or None,
    )
