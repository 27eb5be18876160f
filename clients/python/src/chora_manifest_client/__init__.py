"""Client of Manifest, a strongly consistent service registry.

>>> from chora_manifest_client import ManifestClient
>>> client = ManifestClient("http://localhost:8500")
"""

from ._version import __version__
from .cached_registry import CachedRegistry
from .client import ManifestClient
from .drain_records import RestartRun, Shortfall, UncountedInstance
from .errors import (
    DependenciesNotReadyError,
    DependencyNotFoundError,
    ForbiddenError,
    LeaseMismatchError,
    LockBusyError,
    LockLostError,
    ManifestError,
    OutcomeUnknownError,
    RateLimitError,
    ServiceGoneError,
    ServiceNotFoundError,
    TooFewInstancesError,
    UnauthorizedError,
    UnavailableError,
    ValidationError,
)
from .filters import Filters, InstanceFilters
from .heartbeats import HeartbeatManager
from .heartbeats_async import AsyncHeartbeatManager
from .literals import CheckType, Consistency, Status, StrictCheck, status_of
from .locks.lock import AsyncLock, Lock
from .locks.term import AsyncTerm, Term
from .lookups import Lookup
from .records import (
    ChangesInInterval,
    CheckRecord,
    ClusterEvent,
    DependencyGraph,
    EnvironmentState,
    Expectation,
    Explanation,
    Fact,
    FailedRegion,
    FigureHistory,
    FigureValues,
    Finding,
    HealthReport,
    HistoryPage,
    Leadership,
    LockHolder,
    LockRecord,
    Maintenance,
    NodeMaintenance,
    Overview,
    PastChange,
    Problem,
    RecordedChange,
    RelatedService,
    SearchHit,
    ServiceDependencies,
    ServiceDependents,
    ServiceRecord,
    ServiceSummary,
    Statement,
    WatchedRecord,
    WatcherRecord,
)
from .registered import AsyncRegisteredInstance, RegisteredInstance
from .request_types import Check
from .serve.definition import ServeOptions
from .waiting import WaitProgress
from .watch import Watch
from .watch_async import AsyncWatch
from .watch_events import WatchEvent

__all__ = [
    "AsyncHeartbeatManager",
    "AsyncLock",
    "AsyncRegisteredInstance",
    "AsyncTerm",
    "AsyncWatch",
    "CachedRegistry",
    "ChangesInInterval",
    "Check",
    "CheckRecord",
    "CheckType",
    "ClusterEvent",
    "Consistency",
    "DependenciesNotReadyError",
    "DependencyGraph",
    "DependencyNotFoundError",
    "EnvironmentState",
    "Expectation",
    "Explanation",
    "Fact",
    "FailedRegion",
    "FigureHistory",
    "FigureValues",
    "Filters",
    "Finding",
    "ForbiddenError",
    "HealthReport",
    "HeartbeatManager",
    "HistoryPage",
    "InstanceFilters",
    "Leadership",
    "LeaseMismatchError",
    "Lock",
    "LockBusyError",
    "LockHolder",
    "LockLostError",
    "LockRecord",
    "Lookup",
    "Maintenance",
    "ManifestClient",
    "ManifestError",
    "NodeMaintenance",
    "OutcomeUnknownError",
    "Overview",
    "PastChange",
    "Problem",
    "RateLimitError",
    "RecordedChange",
    "RegisteredInstance",
    "RelatedService",
    "RestartRun",
    "SearchHit",
    "ServeOptions",
    "ServiceDependencies",
    "ServiceDependents",
    "ServiceGoneError",
    "ServiceNotFoundError",
    "ServiceRecord",
    "ServiceSummary",
    "Shortfall",
    "Statement",
    "Status",
    "StrictCheck",
    "Term",
    "TooFewInstancesError",
    "UnauthorizedError",
    "UnavailableError",
    "UncountedInstance",
    "ValidationError",
    "WaitProgress",
    "Watch",
    "WatchEvent",
    "WatchedRecord",
    "WatcherRecord",
    "__version__",
    "status_of",
]
