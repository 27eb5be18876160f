"""The grammar of the names of environments. ``environment-names.ts`` has the same grammar for the registry and TypeScript.

The client sends only the long names, which are the names in the records that it gets back.
"""

import difflib
import re
from collections.abc import Mapping
from typing import Any

#: The standard environments. The further ones, such as ``staging-qa`` and ``pr-12-on-staging``, are in no list.
ENVIRONMENTS = ("development", "staging", "production")
_LONG_NAMES = {**{name: name for name in ENVIRONMENTS}, "dev": "development", "stage": "staging", "prod": "production"}
#: In Consul's API, these words also mean a standard environment.
_CONSUL_WORDS = ("develop", "test", "testing", "qa", "stg", "uat", "preprod")

#: The name of an environment is one label of DNS.
_MAX_CHARACTERS = 63
_PREVIEW_INFIX = "-on-"
#: This suffix of a label is no part of the name of its preview.
_FALLBACK_SUFFIX = re.compile(r"\.or-base$")
_WORD = "[a-z0-9]([a-z0-9-]*[a-z0-9])?"
_BASE = re.compile(f"(staging|development)(-{_WORD})?")


def is_further(value: Any) -> bool:
    """Returns whether a value is exactly the name of a separate environment or of a preview."""
    if not isinstance(value, str) or value in ENVIRONMENTS or len(value) > _MAX_CHARACTERS:
        return False
    own, infix, base = value.partition(_PREVIEW_INFIX)
    if not infix:
        return _BASE.fullmatch(value) is not None
    return _PREVIEW_INFIX not in base and re.fullmatch(_WORD, own) is not None and _BASE.fullmatch(base) is not None


def is_environment(value: Any) -> bool:
    """Returns whether a value is exactly the long name of an environment."""
    return value in ENVIRONMENTS or is_further(value)


def is_word_for_environment(tag: str) -> bool:
    """Returns whether a tag can stand for an environment."""
    return tag.lower() in _LONG_NAMES or tag.lower() in _CONSUL_WORDS or is_further(tag)


def base_of(environment: str | None) -> str | None:
    """Returns the environment whose services a preview borrows, or ``None`` for any other environment."""
    return (environment or "").partition(_PREVIEW_INFIX)[2] or None


def long_name(value: Any) -> Any:
    """Returns the long name for a spelling. Any other value stays as it is, so that the validation can report it."""
    if not isinstance(value, str):
        return value
    name = value.lower()
    return name if is_further(name) else _LONG_NAMES.get(name, value)


def with_long_names(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Copies the fields of a request, with the long names in ``environment`` and ``metadata.environment``."""
    copy = dict(fields)
    if "environment" in copy:
        copy["environment"] = long_name(copy["environment"])
    metadata = copy.get("metadata")
    if isinstance(metadata, dict) and "environment" in metadata:
        copy["metadata"] = {**metadata, "environment": long_name(metadata["environment"])}
    return copy


def _suggested(text: str) -> str | None:
    """Returns the environment that a text probably means, such as ``staging-qa`` for ``qa``."""
    name = re.sub(r"[\s_.]+", "-", _FALLBACK_SUFFIX.sub("", text.strip().lower()))
    own, infix, base = name.rpartition(_PREVIEW_INFIX)
    if infix:
        meant = f"{re.sub('-on(?=-|$)', '', own)}{infix}{_suggested(base) or ''}"
    elif re.fullmatch(r"(pr|mr|preview|review)-?[0-9]+", name):
        meant = f"{name}{_PREVIEW_INFIX}staging"
    else:
        first, *rest = name.split("-")
        standard = [_LONG_NAMES[first]] if first in _LONG_NAMES else difflib.get_close_matches(first, ENVIRONMENTS, 1, 0.8)
        meant = "-".join([*standard, *rest] if standard else ["development" if first == "develop" else "staging", name])
    return meant if is_environment(meant) else None


def environment_problem(value: Any) -> str:
    """Returns the rest of the sentence that refuses a value, which follows the name of the field."""
    rule = 'must be "development", "staging", "production" or a further environment'
    examples = 'such as "staging-qa" or "pr-12-on-staging"'
    if not isinstance(value, str) or len(value) > 2 * _MAX_CHARACTERS:
        return f"{rule} {examples}"
    meant = _suggested(value)
    too_long = f" of at most {_MAX_CHARACTERS} characters," if len(value) > _MAX_CHARACTERS else ""
    advice = f'You may mean "{meant}"' if meant else f"Use a name{too_long} {examples}"
    return ". ".join([f'{rule}, not "{value}"', *_broken_rules(value), advice])


def _broken_rules(text: str) -> list[str]:
    """Returns the rules for the name of a preview that a text breaks, and that the examples of a refusal do not show."""
    name = text.strip().lower()
    rules = []
    if name.find(_PREVIEW_INFIX) != name.rfind(_PREVIEW_INFIX):
        rules.append('The name of a preview has "-on-" only once, before its base')
    if _FALLBACK_SUFFIX.search(name):
        rules.append('Only the label of a lookup can end in ".or-base"')
    return rules
