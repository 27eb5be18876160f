"""Keeps a path below the base path of an instance."""

import re

_DOTS_OR_BACKSLASH = re.compile(r"/(?:\.|%2[eE])|\\")


def resolve_dots(path: str) -> str:
    """Resolves the segments ``.`` and ``..`` as ``fetch`` does, even if they are encoded.

    A backslash is encoded, because some servers take it for a slash.
    """
    if not _DOTS_OR_BACKSLASH.search(path):
        return path
    kept: list[str] = []
    dots = ""
    for segment in path.replace("\\", "%5C").split("/")[1:]:
        dots = segment.lower().replace("%2e", ".")
        if dots == "..":
            del kept[-1:]
        elif dots != ".":
            kept.append(segment)
    return "/" + "/".join([*kept, ""] if dots in (".", "..") else kept)
