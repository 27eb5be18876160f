"""Reads show a mark in place of a password or a token in an address. This client sends its own secrets instead."""

import re
from collections.abc import Mapping

_MARK = "(hidden)"


def with_own_secrets(shown: Mapping[str, str], own: Mapping[str, str | None]) -> dict[str, str]:
    """Replaces each address of a record that has a hidden part by this client's own address, or else omits it."""
    whole = {kind: own.get(kind) if _MARK in address else address for kind, address in shown.items()}
    return {kind: address for kind, address in whole.items() if address is not None}


def metadata_with_own_secrets(shown: object, own: object) -> object:
    """Replaces each text of a record's metadata that has a hidden part by this client's own text at the same place."""
    if isinstance(shown, dict) and isinstance(own, dict):
        return {key: metadata_with_own_secrets(value, own.get(key)) for key, value in shown.items()}
    if isinstance(shown, list) and isinstance(own, list) and len(shown) == len(own):
        return list(map(metadata_with_own_secrets, shown, own))
    if isinstance(shown, str) and isinstance(own, str) and _MARK in shown:
        # Another writer may have replaced the URL, and its value must stay.
        return own if re.fullmatch(".+".join(map(re.escape, shown.split(_MARK))), own, re.DOTALL) else shown
    return shown


def without_hidden_parts(url: str) -> str:
    """Removes the hidden credentials and query parameters, so that a caller can send its own."""
    if _MARK not in url:
        return url
    base, _, query = re.sub(r"//[^/?#]*\(hidden\)@", "//", url, count=1).partition("?")
    kept = "&".join(each for each in query.split("&") if not each.endswith(_MARK))
    return f"{base}?{kept}" if kept else base
