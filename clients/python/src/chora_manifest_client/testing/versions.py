"""Semantic versions and their ranges, as the registry compares them (semver.org, and the ranges of npm)."""

import re

_NUMBER = r"(?:0|[1-9]\d*)"
_VERSION = re.compile(
    rf"({_NUMBER})\.({_NUMBER})\.({_NUMBER})"
    rf"(?:-((?:{_NUMBER}|\d*[a-zA-Z-][0-9a-zA-Z-]*)(?:\.(?:{_NUMBER}|\d*[a-zA-Z-][0-9a-zA-Z-]*))*))?"
    r"(?:\+([0-9a-zA-Z-]+(?:\.[0-9a-zA-Z-]+)*))?",
    re.ASCII,
)
_PART = rf"({_NUMBER}|[xX*])"
_COMPARATOR = re.compile(
    rf"(\^|~[>=]?|>=|<=|>|<|=)?\s*v?{_PART}(?:\.{_PART})?(?:\.{_PART})?(?:-([0-9a-zA-Z.-]+))?(?:\+[0-9a-zA-Z.-]+)?",
    re.ASCII,
)

#: Sorts by precedence: major, minor, patch, and the pre-release, of which none comes last.
type _Key = tuple[int, int, int, tuple[tuple[int, int, str], ...]]
_RELEASE = ((2, 0, ""),)
#: Before the first pre-release.
_LOWEST = ((0, 0, ""),)

type _Bound = tuple[str, _Key]
type _Alternative = tuple[list[_Bound], list[tuple[int, int, int]]]


def is_version(text: str) -> bool:
    found = _VERSION.fullmatch(text)
    return found is not None and len(text) <= 256 and all(int(number) < 2**53 for number in found.groups()[:3])


def is_range(text: str) -> bool:
    """Not ``1.2.3 5``, which has no version, and is what a query string makes of ``1.2.3+5``."""
    alternatives = _alternatives(text)
    if alternatives is not None and re.fullmatch(r"[\^~=v]?\d+\.\d+\.\d+(-[\w.-]+)? \w[\w.-]*", text):
        bounds = alternatives[0][0]
        lowest = max(key for operator, key in bounds if operator == ">=")
        return all(_meets(lowest, bound) for bound in bounds)
    return alternatives is not None


def is_within(version: str, asked: str) -> bool:
    """Whether a version is equal to ``asked``, or in the range."""
    if version == asked:
        return True
    found, alternatives = _VERSION.fullmatch(version), _alternatives(asked)
    if ("+" in asked and is_version(asked)) or found is None or alternatives is None:
        return False
    key = precedence(version)
    core = key[:3]
    return any(
        # A pre-release is only in a range that names one of the same version.
        (found[4] is None or core in named) and all(_meets(key, bound) for bound in bounds)
        for bounds, named in alternatives
    )


def precedence(version: str) -> _Key:
    """Sorts valid versions from old to new."""
    found = _VERSION.fullmatch(version)
    assert found is not None
    return int(found[1]), int(found[2]), int(found[3]), _pre_release(found[4])


def _meets(key: _Key, bound: _Bound) -> bool:
    operator, other = bound
    return {">=": key >= other, ">": key > other, "<": key < other, "<=": key <= other}[operator]


def _pre_release(text: str | None) -> tuple[tuple[int, int, str], ...]:
    if text is None:
        return _RELEASE
    return tuple((0, int(part), "") if part.isdigit() else (1, 0, part) for part in text.split("."))


def _alternatives(text: str) -> list[_Alternative] | None:
    found = [_alternative(part.strip()) for part in text.split("||")]
    alternatives = [each for each in found if each is not None]
    return alternatives if len(alternatives) == len(found) else None


def _alternative(text: str) -> _Alternative | None:
    hyphen = re.fullmatch(r"(\S+)\s+-\s+(\S+)", text)
    if hyphen:
        text = f">={hyphen[1]} <={hyphen[2]}"
    bounds: list[_Bound] = []
    named: list[tuple[int, int, int]] = []
    position = 0
    while position < len(text):
        found = _COMPARATOR.match(text, position)
        if found is None or (found.end() < len(text) and not text[found.end()].isspace()):
            return None
        if found[1] is None and re.match(r"[v\d.]*[xX*]\.\d", found[0]):
            return None  # a number after a wildcard
        bounds += _bounds(found, named)
        position = found.end() + len(text[found.end() :]) - len(text[found.end() :].lstrip())
    return bounds, named


def _bounds(found: re.Match[str], named: list[tuple[int, int, int]]) -> list[_Bound]:
    operator = found[1] or "="
    parts = [None if part is None or part in "xX*" else int(part) for part in found.group(2, 3, 4)]
    major, minor, patch = parts
    if major is None:
        return [("<", (0, 0, 0, _LOWEST))] if operator in ("<", ">") else []
    lowest: _Key = (major, minor or 0, patch or 0, _pre_release(found[5]))
    if found[5] is not None:
        named.append(lowest[:3])
    above_major, above_minor = (major + 1, 0, 0, _LOWEST), (major, (minor or 0) + 1, 0, _LOWEST)
    above = above_major if minor is None else above_minor
    if operator == "^":
        if major == 0 and minor is not None:
            above = above_minor if minor > 0 or patch is None else (0, 0, patch + 1, _LOWEST)
        else:
            above = above_major
        return [(">=", lowest), ("<", above)]
    if operator.startswith("~") or (operator == "=" and patch is None):
        return [(">=", lowest), ("<", above)]
    if operator == "=":
        return [(">=", lowest), ("<=", lowest)]
    if patch is None and operator in (">", "<="):
        return [(">=", (*above[:3], _RELEASE))] if operator == ">" else [("<", above)]
    if patch is None and operator == "<":
        return [("<", (*lowest[:3], _LOWEST))]
    return [(operator, lowest)]
