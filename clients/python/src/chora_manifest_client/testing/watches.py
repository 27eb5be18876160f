"""The watches of a registry for tests."""

from collections.abc import Iterator

from .. import clock
from .record_types import Record
from .selection import Filter, concerns, shown
from .state import PROGRESS_SECONDS, State

#: The type, the id and the data of an event.
type Sent = tuple[str, int | None, Record]


def watch(
    state: State, conditions: Filter, begin: int | None, initial: bool, cluster_events: bool, is_view: bool
) -> Iterator[Sent]:
    """The events of one stream, until the state ends its streams. A view gets the state again if it has missed a claim."""
    with state.changed:
        generation = state.generation
        state.expire()
        position = state.revision if begin is None else begin or state.founding_revision
        is_known = state.first_revision <= position <= state.revision
        pending: list[Sent] = []
        if not is_known:
            is_own = state.founding_revision <= position <= state.revision
            new_cluster = {} if is_own else {"new_cluster": True}
            pending.append(("compacted", None, {"revision": state.revision, **new_cluster}))
        if not is_known or (begin is None and initial):
            pending += _whole_state(state, conditions)
            position = state.revision
        # The client of a watch that continues knows the claims on the services that have not changed since.
        changed = {event.record["name"] for event in state.events_after(position)}
        known = {name: claims for name, claims in _claims(state, conditions).items() if name not in changed}
        # Each event of the registry itself ends all streams, so a watch can get one only when it begins.
        journal = state.journal.events if cluster_events and begin is not None and is_known else []
        own: list[Sent] = [("cluster", event["revision"], event) for event in journal if event["revision"] >= position]
    has_begun = bool(pending)
    while True:
        yield from pending
        with state.changed:
            due_at = clock.monotonic() + PROGRESS_SECONDS
            pending = []
            while not pending and generation == state.generation:
                wait_seconds = state.expire()
                events = state.events_after(position)
                changes = [shown(event, conditions) for event in events if concerns(event, conditions)]
                pending = [(kind, revision, state.with_claims(record, conditions)) for kind, revision, record in changes]
                pending, own = sorted(pending + own, key=lambda sent: sent[1] or 0), []
                position = state.revision
                present = _claims(state, conditions) if is_view else {}
                missed = {name for name in present if present[name] != known.get(name)} - {each[2]["name"] for each in changes}
                known = present
                if missed and any(record["name"] in missed for record in state.find(conditions)):
                    pending += [("compacted", None, {"revision": position}), *_whole_state(state, conditions)]
                    position = state.revision
                if not pending and (not has_begun or clock.monotonic() >= due_at):
                    pending = [("progress", position, {"revision": position})]
                elif not pending:
                    state.changed.wait(min(wait_seconds, max(0.01, due_at - clock.monotonic())))
            has_begun = True
            if not pending:
                return


def _whole_state(state: State, conditions: Filter) -> list[Sent]:
    current: list[Sent] = [("current", None, state.with_claims(record, conditions)) for record in state.find(conditions)]
    return [*current, ("synced", state.revision, {"revision": state.revision})]


def _claims(state: State, conditions: Filter) -> dict[str, list[str]]:
    return {name: state.claims_on(name, conditions) for name in state.environments.contested}
