"""The filters of lists, caches and watches. The registry applies them."""

import re
from collections.abc import Iterable, Mapping
from typing import Any, TypedDict

from . import arguments
from .environment_names import long_name
from .errors import ValidationError
from .member import Query

#: What the value of a key of the metadata can be compared with.
type MetadataValue = str | int | float | bool | None


class ChoiceFilters(TypedDict, total=False):
    """The filters that ``get_service`` takes beside its own arguments. See ``InstanceFilters``."""

    status: str | None
    tag: str | Iterable[str] | None
    dependency: str | None
    interface: str | None
    version: str | None
    instance_id: str | None
    leader: bool | None
    source: str | None
    metadata: Mapping[str, MetadataValue] | None
    region: str | None
    owner: str | None


class InstanceFilters(ChoiceFilters, total=False):
    """Conditions that an instance must meet, all of them.

    Attributes:
        status: ``up``, ``unhealthy`` or ``unknown``. ``serving`` selects the instances to call: those that are up or
            presumed, and do not drain.
        tag: one tag, or several that must all be present.
        dependency: only instances that depend on this service.
        environment: only instances in exactly this environment, such as ``production`` or ``staging-qa``.
        include_environment: also the instances of this further environment and of its base, or with ``"*"`` of all. A
            lookup otherwise omits the further environments.
        interface: only instances with an interface of this type.
        version: a version, or a range such as ``"^1.2"`` or ``">=2 <4"``.
        instance_id: only the instance with this id.
        leader: with ``True``, only the instances that are the elected leader of their service and environment.
        source: only the instances that the source with this name owns.
        datacenter: the region to read instead of the local one: its name, ``"*"`` for all regions, or ``"nearest"`` for
            the nearest region that has a usable instance of the service. Watches and the history refuse ``"nearest"``.
        metadata: keys and their values. If the metadata has a list, one of its items must be equal.
        region, owner: short for these keys of the metadata.
    """

    environment: str | None
    include_environment: str | None
    datacenter: str | None


class Filters(InstanceFilters, total=False):
    """The same, for instances of all services.

    Attributes:
        name: the beginning of the service name.
        service: one service, or several of which any may match. An empty list matches nothing.
    """

    name: str | None
    service: str | Iterable[str] | None


_PLAIN = (
    "status", "tag", "dependency", "environment", "interface", "version", "instance_id", "source", "datacenter", "name",
    "service", "include_environment",
)  # fmt: skip
_METADATA = ("region", "owner")
_SURROGATE = re.compile(r"[\ud800-\udfff]")

#: Part of a query that no instance can meet. It is never sent.
_NOTHING = ("nothing", "")


def filter_query(filters: Mapping[str, Any], known: type = Filters) -> Query:
    """The query parameters for these filters. The registry checks most values.

    Args:
        known: ``Filters`` or ``InstanceFilters``.

    Raises:
        ValidationError: ``field`` names the filter.
    """
    for name in filters:
        if name not in known.__annotations__:
            names = ", ".join(sorted(known.__annotations__))
            raise _invalid(f"{name} is not a known filter here; known are {names}.", name)
    query = [(name, value) for name in _PLAIN for value in arguments.one_or_many(filters.get(name), name)]
    if filters.get("service") is not None and all(name != "service" for name, _ in query):
        query.append(_NOTHING)
    for name in _PLAIN:
        if name not in ("service", "tag") and filters.get(name) is not None and name not in dict(query):
            raise _invalid(f"{name} must be a string; got an empty list.", name)
    if (leader := filters.get("leader")) is not None:
        if not isinstance(leader, bool):
            raise _invalid(f"leader must be True or False; got {type(leader).__name__}.", "leader")
        query.append(("leader", "true" if leader else "false"))
    metadata = filters.get("metadata") or {}
    if not isinstance(metadata, Mapping):
        raise _invalid(f"metadata must be a mapping from key to value; got {type(metadata).__name__}.", "metadata")
    conditions: dict[str, MetadataValue] = dict(metadata)
    if not all(isinstance(key, str) for key in conditions):
        raise _invalid("The keys of metadata must be strings.", "metadata")
    for name in _METADATA:
        if filters.get(name) is not None and conditions.setdefault(name, filters[name]) != filters[name]:
            raise _invalid(f"{name} differs from metadata[{name!r}]. Omit one of them.", name)
    for key, value in sorted(conditions.items()):
        text = text_of(value)
        if text is None:
            message = f"metadata[{key!r}] must be a string, a boolean, None, or a number without an exponent."
            raise _invalid(message, f"metadata.{key}")
        query.append((f"metadata.{arguments.plain(key)}", text))
    return encodable(tuple(query))


def datacenter_query(datacenter: str | None) -> Query:
    """Returns the query parameters of a call whose only filter is ``datacenter``."""
    return () if datacenter is None else filter_query({"datacenter": datacenter})


def choice_query(datacenter: str | None, filters: Mapping[str, Any]) -> Query:
    """Returns the query parameters of ``get_service``."""
    return filter_query({**filters, "datacenter": datacenter}, InstanceFilters) if filters else datacenter_query(datacenter)


def conditions_of(query: Query) -> str:
    """Names the filters other than the region for a message, with a space before them."""
    conditions = " and ".join(f"{name}={value}" for name, value in query if name != "datacenter")
    return f" with {conditions}" if conditions else ""


def query_of(**parameters: str | None) -> Query:
    """The query parameters that are not ``None``."""
    return encodable(tuple((key, value) for key, value in parameters.items() if value is not None))


def encodable(query: Query) -> Query:
    """The same parameters, with long names of environments. Raises ``ValidationError`` for text that a URL cannot contain."""
    for name, value in query:
        if _SURROGATE.search(f"{name}{value}"):
            raise _invalid(f"{name!r} must be valid Unicode, without unpaired surrogates.", name)
    places = ("environment", "include_environment", "metadata.environment")
    return tuple((name, long_name(value) if name in places else value) for name, value in query)


def matches_nothing(query: Query) -> bool:
    """Whether the filters have an empty list of services, so that no request is needed."""
    return _NOTHING in query


def text_of(value: Any) -> str | None:
    """A value of the metadata as the registry, a program in JavaScript, writes it. ``None`` if it cannot be compared."""
    if isinstance(value, str):
        return value
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true" if value else "false"
    if not isinstance(value, (int, float)) or abs(value) >= 1e16:
        return None
    text = repr(float(value))
    # The two languages write numbers from 1e16 on and below 1e-4 in different ways.
    return None if "e" in text or "n" in text else text.removesuffix(".0")


def _invalid(message: str, field: str) -> ValidationError:
    return ValidationError("validation_error", message, field=field)
