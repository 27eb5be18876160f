"""Leads the call that follows a redirect to the instance that the redirect means.

A library keeps its cookies and credentials only while the host stays the same, so a ``Location`` must have the name of the
service. The instance is therefore remembered beside the URL, for the thread or the task that has got the redirect.
"""

import contextvars
from typing import NamedTuple
from urllib.parse import unquote_plus

from .addresses import Link
from .target import Target


class Redirect(NamedTuple):
    url: tuple[str, bytes]
    target: Target
    keeps_method: bool


_latest: contextvars.ContextVar[Redirect | None] = contextvars.ContextVar("manifest_redirect", default=None)


def note_redirect(link: Link, status: int) -> None:
    url = _comparable(link.target.record["name"], link.path, link.query)
    _latest.set(Redirect(url, link.target, status in (307, 308)))


def followed_redirect(method: str, name: str, path: str, query: str) -> Redirect | None:
    """Returns the latest redirect if this call follows it. Any other call ends that redirect.

    A GET may be repeated, because programs poll for a result.
    """
    redirect = _latest.get()
    if redirect is None:
        return None
    is_read = method in ("GET", "HEAD")
    follows = (is_read or redirect.keeps_method) and redirect.url == _comparable(name, path, query)
    if not (follows and is_read):
        end_redirect()
    return redirect if follows else None


def end_redirect() -> None:
    _latest.set(None)


def _comparable(name: str, path: str, query: str) -> tuple[str, bytes]:
    """Each library quotes a ``Location`` in its own way, and decodes its other characters differently."""
    return name, unquote_plus(f"{path}?{query}").encode("ascii", "ignore")
