"""The errors of all calls."""

from collections.abc import Mapping
from typing import Any, cast

from .drain_records import Shortfall


class ManifestError(Exception):
    """The registry rejected a call, or no member responded.

    Attributes:
        error_code: stable code for programs, such as ``validation_error``.
        message: what went wrong, and how to fix it.
        field: path of the field that is wrong, such as ``interfaces.REST``.
        value: the value that was rejected.
        details: more information, such as ``missing_dependencies`` or ``deregistered_at``.
        request_id: identifies this call in the logs of the registry.
        retryable: whether the same call may succeed later. Repeating it is safe.
        http_status: status of the response; ``None`` if there was none.
        retry_after_seconds: how long the registry asked to wait.
    """

    def __init__(
        self,
        error_code: str,
        message: str,
        *,
        field: str | None = None,
        value: Any = None,
        details: Mapping[str, Any] | None = None,
        request_id: str | None = None,
        retryable: bool = False,
        http_status: int | None = None,
        retry_after_seconds: float | None = None,
    ) -> None:
        super().__init__(error_code, message)
        self.error_code = error_code
        self.message = message
        self.field = field
        self.value = value
        self.details: Mapping[str, Any] = dict(details or {})
        self.request_id = request_id
        self.retryable = retryable
        self.http_status = http_status
        self.retry_after_seconds = retry_after_seconds

    def __str__(self) -> str:
        return f"{self.error_code}: {self.message}"


class ValidationError(ManifestError):
    """An argument is wrong; ``field`` names it."""


class UnauthorizedError(ManifestError):
    """The token is missing or wrong."""


class ForbiddenError(ManifestError):
    """The token does not allow this, for example because it is limited to other services or environments."""


class ServiceNotFoundError(ManifestError):
    """No such service or instance is registered."""


class ServiceGoneError(ServiceNotFoundError):
    """The instance was deregistered, or its lease expired: register it again."""


class LeaseMismatchError(ManifestError):
    """Another registration of the same instance holds the lease."""


class TooFewInstancesError(ManifestError):
    """The drain would leave fewer instances than ``min_up``, so nothing has changed."""

    @property
    def shortfall(self) -> Shortfall:
        """The minimum, the instances that count, and those that do not."""
        return cast(Shortfall, self.details)


class DependencyNotFoundError(ManifestError):
    """The registry validates dependencies, and some are not registered: see ``details["missing_dependencies"]``."""


class DependenciesNotReadyError(ManifestError):
    """Some services are not up. ``resolve`` and ``wait_for`` raise it."""

    @property
    def waiting(self) -> Mapping[str, str]:
        """Each service that is not up, with the reason: ``missing``, ``unhealthy``, ``unknown`` or ``unchecked``."""
        return cast(Mapping[str, str], self.details.get("waiting", {}))

    @property
    def missing(self) -> list[str]:
        """Services without any instance."""
        return [name for name, status in self.waiting.items() if status == "missing"]

    @property
    def unhealthy(self) -> list[str]:
        """Services with instances of which none is ``up``."""
        return [name for name, status in self.waiting.items() if status not in ("missing", "unchecked")]


class LockBusyError(ManifestError):
    """The lock was not free within the time to wait. ``details["holder"]`` is the owner that has it."""


class LockLostError(ManifestError):
    """This process no longer has the lock or the leadership, so another process may have it."""


class RateLimitError(ManifestError):
    """Too many requests. ``retry_after_seconds`` says how long to wait."""


class UnavailableError(ManifestError):
    """No member could serve the call in time."""


class OutcomeUnknownError(UnavailableError):
    """A write was sent and not confirmed: it may have been carried out. Repeating the call is safe."""


_CLASS_BY_CODE = {
    "validation_error": ValidationError,
    "invalid_parameter": ValidationError,
    "invalid_version": ValidationError,
    "payload_too_large": ValidationError,
    "unsupported_media_type": ValidationError,
    "unauthorized": UnauthorizedError,
    "forbidden": ForbiddenError,
    "service_not_found": ServiceNotFoundError,
    "service_gone": ServiceGoneError,
    "lease_mismatch": LeaseMismatchError,
    "too_few_instances": TooFewInstancesError,
    "dependency_not_found": DependencyNotFoundError,
    "rate_limit_exceeded": RateLimitError,
    "service_unavailable": UnavailableError,
    "outcome_unknown": OutcomeUnknownError,
}

#: The address is right, but a proxy does not forward the request. The code and the reason, by status.
_REFUSALS = {
    401: ("unauthorized", "it needs a login"),
    403: ("forbidden", "its rules do not allow it"),
    407: ("unauthorized", "it needs a login"),
    413: ("payload_too_large", "the body is larger than its limit"),
    511: ("unauthorized", "it needs a login"),
}

_OWN_FIELDS = frozenset(["error", "message", "field", "value", "details", "request_id", "retryable"])


def error_of(
    code: str,
    message: str,
    *,
    retryable: bool = True,
    request_id: str | None = None,
    retry_after_seconds: float | None = None,
) -> ManifestError:
    """An error of the class that belongs to its code."""
    return _CLASS_BY_CODE.get(code, ManifestError)(
        code, message, retryable=retryable, request_id=request_id, retry_after_seconds=retry_after_seconds
    )


def _is_own(body: Any) -> bool:
    """Whether the registry sent this error. Many proxies also send JSON with a field ``error``."""
    if not isinstance(body, dict) or not isinstance(body.get("error"), str):
        return False
    return body["error"] in _CLASS_BY_CODE or ("request_id" in body and "retryable" in body)


def _code_of_foreign(status: int, retry_after_seconds: float | None) -> str:
    """Proxies respond with 5xx when a member is away. Envoy sends 503 also if the member has received the request."""
    if status == 503 and retry_after_seconds is not None:
        return "service_unavailable"
    if status == 429:
        return "rate_limit_exceeded"
    if status in _REFUSALS:
        return _REFUSALS[status][0]
    return "outcome_unknown" if status >= 500 or status == 408 else "not_found"


def _cause_of_foreign(status: int) -> str:
    if 300 <= status < 400:
        return "It redirects, as a proxy does to a login page or to https. Check manifest_url."
    if status in _REFUSALS:
        return f"A proxy refused the request: {_REFUSALS[status][1]}."
    return "Check manifest_url and any proxy."


def is_foreign(error: ManifestError) -> bool:
    """Whether something else than a member rejected the request, such as a proxy. Another address may lead to a member."""
    # A member names this field if the cluster has no copy of the region, and all other members would say the same.
    if error.error_code == "not_found" and error.field == "datacenter":
        return False
    return error.error_code == "not_found" or (not error.retryable and "url" in error.details)


def error_in(status: int, body: Any, request_id: str, retry_after_seconds: float | None, url: str) -> ManifestError:
    """The error in a response of the registry, or one that says that something else responded."""
    if not _is_own(body):
        message = f"{url} responded with status {status}, but not as a registry does. {_cause_of_foreign(status)}"
        code = _code_of_foreign(status, retry_after_seconds)
        error = error_of(
            code,
            message,
            retryable=code != "not_found" and status not in _REFUSALS,
            request_id=request_id,
            retry_after_seconds=retry_after_seconds,
        )
        error.http_status = status
        error.details = {"url": url, "status": status}
        return error
    code = str(body["error"])
    details = body.get("details")
    more = {key: value for key, value in body.items() if key not in _OWN_FIELDS}
    return _CLASS_BY_CODE.get(code, ManifestError)(
        code,
        str(body.get("message") or f"The registry responded with status {status} without a reason."),
        field=body.get("field"),
        value=body.get("value"),
        details={**(details if isinstance(details, dict) else {}), **more},
        request_id=str(body.get("request_id") or request_id),
        retryable=body.get("retryable") is True,
        http_status=status,
        retry_after_seconds=retry_after_seconds,
    )
