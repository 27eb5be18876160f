"""Records that several callers share."""

from typing import Any, NoReturn


def _refuse(*_: Any, **__: Any) -> NoReturn:
    raise TypeError("This record is shared and read-only. Change a copy: copy.deepcopy(record).")


class ReadOnlyDict(dict[str, Any]):
    """A dict that cannot be changed. Copies of it can."""

    __setitem__ = __delitem__ = __ior__ = clear = pop = popitem = setdefault = update = _refuse

    def __reduce__(self) -> Any:
        return dict, (dict(self),)


class ReadOnlyList(list[Any]):
    """A list that cannot be changed. Copies of it can."""

    __setitem__ = __delitem__ = __iadd__ = __imul__ = _refuse
    append = clear = extend = insert = pop = remove = reverse = sort = _refuse

    def __reduce__(self) -> Any:
        return list, (list(self),)


def read_only(value: Any) -> Any:
    """Parsed JSON that cannot be changed."""
    if isinstance(value, dict):
        return ReadOnlyDict((key, read_only(each)) for key, each in value.items())
    if isinstance(value, list):
        return ReadOnlyList(map(read_only, value))
    return value
