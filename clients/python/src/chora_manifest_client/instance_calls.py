"""The calls that register an instance, keep it registered, change it and remove it."""

import secrets
from collections.abc import Callable, Mapping
from typing import Any, Unpack

from . import arguments
from .errors import ValidationError
from .heartbeat_schedule import HookResult
from .heartbeats import HeartbeatManager
from .leases import Leases
from .locks.candidacy import resignation
from .locks.term import Lead
from .optional_fields import check_keywords, fields_to_send, lists_optional_fields
from .own_environment import OwnEnvironment
from .records import ServiceRecord
from .registered import RegisteredInstance
from .registry_calls import RegistryCalls
from .request_types import OptionalFields

#: For services that do not state a version.
UNSTATED_VERSION = "0.0.0"


class InstanceCalls:
    """A part of ``ManifestClient``."""

    _calls: RegistryCalls
    _leases: Leases
    _own: OwnEnvironment

    @lists_optional_fields
    def register(
        self,
        name: str,
        version: str = UNSTATED_VERSION,
        interfaces: Mapping[str, str] | None = None,
        metadata: Mapping[str, Any] | None = None,
        *,
        instance_id: str | None = None,
        ttl: Mapping[str, float] | None = None,
        **fields: Unpack[OptionalFields],
    ) -> str:
        """Registers an instance of a service. It stays registered while it sends heartbeats, every 10 seconds by default.

        Registering the same ``name`` and ``instance_id`` again replaces the record and begins a new lease. A permanent
        instance keeps its lease if nothing changes.

        Args:
            name: lowercase letters, digits and hyphens, at most 64.
            version: a semantic version.
            interfaces: from interface type (``REST``, ``gRPC``, ``CLI``, ``MCP``, ``Native`` or any other) to address; at
                least one.
            metadata: any JSON object. These keys are validated: ``description``, ``dependencies``, ``tags``,
                ``environment``, ``region`` and ``owner``.
            instance_id: an id of your own, such as the name of a pod. By default the client generates one, such as
                ``my-service-a1b2c3d4``.
            ttl: lease times of this instance in seconds: ``heartbeat_interval``, ``unhealthy_after``, ``remove_after``.
            checks: health checks that the members probe, such as ``[{"type": "http", "target": "/health"}]``. They decide the
                status, which is ``unknown`` until the first probe: this call does not wait for that. The instance needs no
                heartbeats, unless a check has the type ``ttl``.
            permanent: the instance stays until it is deregistered, even without heartbeats.
            candidate: the instance takes part in the election of a leader for its service and environment.
            confirms_handover: when this candidate loses the leadership, the next leader waits until it has called ``resign``,
                or until its ``unhealthy_after`` has passed. Set this if you pass the instance to a ``HeartbeatManager``.
                An instance that this client keeps with ``lead`` does not lose this setting.

        Returns:
            The id of the instance, for ``heartbeat`` and ``deregister``.

        Raises:
            ValidationError, DependencyNotFoundError, UnauthorizedError, RateLimitError: the registry rejected it.
                A client outside production and the previews also raises ``ValidationError`` for a candidate or a permanent
                instance without ``metadata["environment"]``.
            ForbiddenError: the token may not change this service, or the instances of this environment.
            OutcomeUnknownError: it was not confirmed. Register again with ``details["instance_id"]`` as ``instance_id``.
            UnavailableError: no member could be reached.
        """
        check_keywords("register", fields)
        own_id, body = registration_body(name, version, interfaces, metadata, instance_id, ttl, fields)
        self._leases.register(name, own_id, body)
        return own_id

    @lists_optional_fields
    def registered(
        self,
        name: str,
        version: str = UNSTATED_VERSION,
        interfaces: Mapping[str, str] | None = None,
        metadata: Mapping[str, Any] | None = None,
        *,
        instance_id: str | None = None,
        ttl: Mapping[str, float] | None = None,
        lead: Lead | None = None,
        interval: float | None = None,
        on_failure: Callable[[Exception, int], HookResult] | None = None,
        on_recovered: Callable[[int], HookResult] | None = None,
        on_reregistered: Callable[[str], HookResult] | None = None,
        handle_signals: bool = False,
        keep_trying: bool = False,
        **fields: Unpack[OptionalFields],
    ) -> RegisteredInstance:
        """Registers an instance for a ``with`` block, sends its heartbeats, and deregisters it at the end of the block.

        >>> with client.registered("my-service", "1.0.0", {"CLI": "my-service"}, handle_signals=True) as instance:
        ...     serve(instance.id)

        The instance is also deregistered if the interpreter exits inside the block. A forked child neither sends heartbeats
        nor deregisters: the instance belongs to its parent. The history shows the signal, exit code or type of exception that
        ended the block.

        With ``checks``, the block begins whatever their results are, so it can start the server that they probe. Heartbeats
        are sent all the same: they keep an instance whose check fails listed, and notice if the registry has lost it.

        Args:
            candidate: the instance takes part in the election of a leader. See ``is_leader`` and ``leader_token``.
            confirms_handover: true by default for a candidate, so that the next leader waits until this one has stopped.
            lead: called with a ``Term`` in a thread of its own, each time that the instance becomes the leader. It must return
                when ``term.held`` is false, and the next leader begins only then. If it fails, the instance resigns.
            interval, on_failure, on_recovered, on_reregistered: see ``HeartbeatManager``.
            handle_signals: also deregister on SIGTERM and SIGINT. 0.2 s later, the earlier handler runs, or the process ends
                by the signal. Outside the main thread this has no effect, and a warning is logged.
            keep_trying: if no member can be reached, wait until one takes the registration, instead of raising an error. If
                your program handles signals itself, call ``client.close()`` there to end the wait.

        For the other arguments and the errors see ``register``.
        """
        check_keywords("registered", fields)
        own_id, body = registration_body(name, version, interfaces, metadata, instance_id, ttl, kept_election(fields, lead))
        manager = HeartbeatManager(
            self,
            name,
            own_id,
            interval,
            on_failure=on_failure,
            on_recovered=on_recovered,
            on_reregistered=on_reregistered,
            lead=lead,
        )
        return RegisteredInstance(self, manager, body, handle_signals, keep_trying)

    def heartbeat(self, name: str, instance_id: str, lease_id: int | None = None) -> int | None:
        """Renews the lease of an instance, which is ``up`` then, unless its checks say otherwise.

        Args:
            lease_id: optional; must be the lease of the latest registration. An instance with ``confirms_handover`` needs it,
                unless this client has registered the instance.

        Returns:
            The ``leader_token`` if the instance is the leader of its service, and otherwise ``None``.

        Raises:
            ServiceGoneError: it was deregistered, or its lease expired: register it again.
            ServiceNotFoundError: the registry does not know it: register it.
            LeaseMismatchError: another process registered the same instance.
            UnavailableError: no member could be reached.
        """
        return self._leases.renew(name, instance_id, lease_id)

    def update(
        self,
        name: str,
        instance_id: str,
        *,
        version: str | None = None,
        interfaces: Mapping[str, str | None] | None = None,
        metadata: Mapping[str, Any] | None = None,
        lease_id: int | None = None,
    ) -> ServiceRecord:
        """Changes parts of an instance, such as its tags. It keeps its lease, and everything else stays as it is.

        >>> client.update("my-service", instance_id, metadata={"tags": ["core", "canary"], "note": None})

        Args:
            interfaces: interfaces to add or change; ``None`` removes one.
            metadata: keys to add or change; ``None`` removes one. Lists are replaced as a whole.
            lease_id: must be that of the latest registration. The default is the lease of this client, if it has one.

        Returns:
            The changed instance.

        Raises:
            ValidationError: ``field`` names what is wrong.
            ServiceGoneError, ServiceNotFoundError: the instance is not registered.
            LeaseMismatchError: another process registered the same instance.
            UnavailableError: no member could be reached.
        """
        changes = _given(version, interfaces=interfaces, metadata=metadata)
        return self._leases.update(name, instance_id, changes, lease_id)

    def deregister(self, name: str, instance_id: str, lease_id: int | None = None, *, reason: str | None = None) -> None:
        """Removes an instance. Repeating this is no error, and leaves a successor of this client's own instance listed.

        Args:
            lease_id: must be that of the latest registration. The default is the lease of this client, if it has one.
            reason: why the instance is removed, in at most 200 characters. The history shows it.

        Raises:
            ServiceNotFoundError: the instance is not registered.
            LeaseMismatchError: another process registered the same instance.
            UnavailableError: no member could be reached; the instance stays until it expires, if it can.
        """
        self._leases.remove(name, instance_id, lease_id, reason=reason)

    def resign(self, name: str, instance_id: str, leader_token: int, *, stopped: bool = False) -> bool:
        """Makes a leader step down in favour of another candidate, or confirms that a former leader has stopped.

        In a ``registered`` block, call ``instance.resign()``.

        Args:
            stopped: confirms that the leader has stopped its work, so only its own process should pass it. Without it, the
                successor of a leader with ``confirms_handover`` waits for that confirmation, as after a drain.

        Returns:
            False if nothing has changed, as with an outdated token. Inside ``lead`` or on its event loop, the result is
            always true, because the request is sent only when ``lead`` has ended.

        Raises:
            UnavailableError: no member could be reached.
        """
        request = resignation(name, instance_id, leader_token, stopped)
        if self._leases.postpone(name, instance_id, lambda: self._calls.call(request), "it resigned"):
            return True
        with self._leases.stepping_down(name, instance_id, "it resigned"):
            return bool(self._calls.call(request).content["resigned"])


def kept_election(fields: OptionalFields, lead: object) -> dict[str, Any]:
    """Returns the optional fields of a kept registration, in which a candidate confirms its handovers by default."""
    candidate, confirms_handover = fields.get("candidate"), fields.get("confirms_handover")
    if lead is not None and not candidate:
        raise ValidationError("validation_error", "lead would never be called. Pass candidate=True too.", field="lead")
    return {**fields, "confirms_handover": candidate if confirms_handover is None else confirms_handover}


def registration_body(
    name: str,
    version: str,
    interfaces: Mapping[str, str] | None,
    metadata: Mapping[str, Any] | None,
    instance_id: str | None,
    ttl: Mapping[str, float] | None,
    optional: Mapping[str, Any],
) -> tuple[str, bytes]:
    """The id of the instance, and the request body. The arguments are those of ``register``."""
    name = arguments.service_name(name)
    if not interfaces:
        message = 'interfaces must have at least one interface, such as {"REST": "http://10.0.0.10:9000"}.'
        raise ValidationError("validation_error", message, field="interfaces", value=interfaces)
    # An id that exists before the request is sent makes it safe to repeat.
    own_id = arguments.instance_id(f"{name}-{secrets.token_hex(4)}" if instance_id is None else instance_id)
    fields = _given(version=version, interfaces=interfaces, metadata=metadata, ttl=ttl)
    return own_id, arguments.json_body({"name": name, "id": own_id, **fields, **fields_to_send(optional)})


def _given(version: str | None, **objects: Mapping[str, Any] | None) -> dict[str, Any]:
    """The fields that are not ``None``."""
    fields: dict[str, Any] = {} if version is None else {"version": version}
    for field, value in objects.items():
        if value is None:
            continue
        if not isinstance(value, Mapping):
            message = f"{field} must be a mapping, such as a dict; got {type(value).__name__}."
            raise ValidationError("validation_error", message, field=field)
        fields[field] = dict(value)
    return fields
