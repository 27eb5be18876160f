"""The filter ``datacenter`` in the test registry, which is one region without copies of other regions."""

import re

from .rejections import Rejection, invalid

#: These values include the local region. ``dc1`` is the default name of a cluster.
_WITH_LOCAL = (None, "local", "*", "all", "nearest", "dc1")


def region_in(asked: str | None, is_of_changes: bool) -> str | None:
    """Returns the other region that a watch or the history asks for, or ``None`` if the filter includes the local region.

    Raises:
        Rejection: the value is invalid, or a read of instances names another region.
    """
    code = "invalid_parameter"
    if asked == "nearest" and is_of_changes:
        raise invalid("datacenter", 'cannot be "nearest" for changes. Use "*" for all regions', asked, code)
    if asked in _WITH_LOCAL:
        return None
    if not re.fullmatch(r"[a-z0-9_-]{1,63}", asked or ""):
        raise invalid("datacenter", 'must be "local", "nearest", "*" or the name of a region, such as "us"', asked, code)
    if is_of_changes:
        return asked
    message = f"The test registry has no copy of the region '{asked}'. It has only the local region."
    raise Rejection(404, "not_found", message, field="datacenter", value=asked)
