"""The calls that drain instances and nodes, and that state how many instances should serve."""

from typing import Any, cast

from . import arguments
from .drain_records import RestartRun
from .member import Request
from .own_environment import OwnEnvironment
from .records import Expectation, Maintenance, NodeMaintenance
from .registry_calls import RegistryCalls


class DrainCalls:
    """A part of ``ManifestClient``."""

    _calls: RegistryCalls
    _own: OwnEnvironment

    def set_maintenance(
        self,
        name: str,
        instance_id: str,
        *,
        draining: bool | None = None,
        weight: int | None = None,
        reason: str | None = None,
        min_up: int | None = None,
        force: bool = False,
    ) -> Maintenance:
        """Drains an instance or changes its weight: for operators and deployment tools.

        The values stay when the instance registers again. They end when it is deregistered. After an expiry, only the
        same process gets them back.

        >>> client.set_maintenance("my-service", instance_id, draining=True)

        Args:
            draining: whether clients should use another instance while one is up.
            weight: share of the requests, relative to the other instances of the service, from 1 to 65535. The default is 100.
            reason: why the instance is drained, in at most 200 characters. The history shows it.
            min_up: how many other instances must be up. A greater ``min_up`` in the service's metadata applies in any case.
            force: drain the instance even if too few instances remain.

        Returns:
            The values of the instance. What you do not give stays as it is.

        Raises:
            TooFewInstancesError: the drain would leave too few instances, so nothing has changed.
            ValidationError: ``field`` names what is wrong.
            ServiceNotFoundError: the instance is not registered.
            UnavailableError: no member could be reached.
        """
        path = f"/v1/services/{arguments.service_name(name)}/{arguments.instance_id(instance_id)}/maintenance"
        body = _body({"draining": draining, "weight": weight}, reason, min_up, force)
        return cast(Maintenance, self._calls.call(Request("PATCH", path, body=body, returns=("draining", "weight"))).content)

    def set_node_maintenance(
        self,
        node: str,
        *,
        draining: bool,
        reason: str | None = None,
        min_up: int | None = None,
        force: bool = False,
        restart: bool = False,
        run: RestartRun | None = None,
    ) -> NodeMaintenance:
        """Drains all instances that the host agent of a node has registered, or ends their drains.

        >>> client.set_node_maintenance("db-1", draining=True, reason="kernel update")

        Args:
            reason: why the node is drained, in at most 200 characters. The history shows it.
            min_up: how many instances each service must keep on other nodes, unless it declares a greater minimum.
            force: drain the node even if too few instances remain.
            restart: begin or end only the drain of a restart, which also ends when the instances have stayed up after a boot.
            run: the run that holds the drain of the restart.

        Raises:
            TooFewInstancesError: one of the services would keep too few instances, so no instance was drained.
            ServiceNotFoundError: no host agent has registered the node.
            ForbiddenError: the token may not change one of the instances.
            ValidationError: ``field`` names what is wrong.
            UnavailableError: no member could be reached.
        """
        path = f"/v1/nodes/{arguments.node_name(node)}/maintenance"
        fields = {"draining": draining, "restart": arguments.flag(restart, "restart") or None, "run": run}
        body = _body(fields, reason, min_up, force)
        return cast(NodeMaintenance, self._calls.call(Request("PATCH", path, body=body, returns=("instances",))).content)

    def expect(self, name: str, count: int, *, environment: str | None = None) -> Expectation:
        """States how many instances of a service should serve, which ends the alarm for the others.

        Args:
            count: 0 retires the service.
            environment: the default is the environment of the client, or else production.

        Raises:
            ServiceNotFoundError: the registry does not know the service in that environment.
            ForbiddenError: the token may not change the service in that environment.
            ValidationError: ``field`` names what is wrong.
            UnavailableError: no member could be reached.
        """
        path = f"/v1/expectations/{arguments.service_name(name)}"
        place = (self._own.name or "production") if environment is None else environment
        body = arguments.json_body({"count": arguments.whole_number(count, "count", 0), "environment": place})
        return cast(Expectation, self._calls.call(Request("PUT", path, body=body, returns=("count", "serving"))).content)


def _body(fields: dict[str, Any], reason: str | None, min_up: int | None, force: bool) -> bytes:
    given = {
        **fields,
        "reason": arguments.reason(reason),
        "min_up": None if min_up is None else arguments.whole_number(min_up, "min_up", 0),
        "force": arguments.flag(force, "force") or None,
    }
    return arguments.json_body({field: value for field, value in given.items() if value is not None})
