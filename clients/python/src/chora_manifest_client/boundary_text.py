"""Explains why a lookup has found nothing although its service has instances. ``boundary-text.ts`` has the same text."""

from collections.abc import Sequence

from .caller import Caller, environment_of_caller, kind_of_caller
from .environment_names import base_of
from .reach import SHARED_KEY, steps_of

#: A service can run in a hundred previews.
_MAX_NAMED_ENVIRONMENTS = 5


def boundary_text(service: str, caller: Caller, environments: Sequence[str | None], claims: Sequence[str]) -> str | None:
    """Returns whole sentences with the cause and the fixes, or ``None`` if the boundary hides no instance.

    Args:
        environments: those of the instances that the caller does not reach. ``None`` stands for no environment.
        claims: the environments that have the service or keep its name.
    """
    own, is_inside = environment_of_caller(caller), kind_of_caller(caller) == "inside"
    steps = (*(steps_of(own) if own else ()), *(() if is_inside else ("production",)))
    holder = next((step for step in steps if step in claims), None)
    others = sorted(each for each in {each or "production" for each in environments} if each != holder)
    if not others:
        return None
    who = f"a caller in {own}" if own else "a caller without an environment"
    can_keep_name = holder == "production" or base_of(holder)
    if holder:
        reason = "has it too or keeps its name" if can_keep_name else "has it too"
        cause = f"{holder} {reason}, so {who} gets only the instances in {holder}"
    else:
        cause = f"{who} does not reach {'that environment' if len(others) == 1 else 'those environments'}"
    sentences = [f"The service '{service}' has instances in {_listed(others)}, but {cause}."]
    # The filter ``environment`` does not find an instance without an environment.
    if any(environments):
        sentences.append("To call another environment, name it in the lookup.")
    if is_inside and not holder and "production" in others:
        sentences.append(f'To share production\'s instances with all environments, add "{SHARED_KEY}: true" to their metadata.')
    if own not in (None, "production") and None in environments:
        advice = f"if it is meant for {own}, register it there"
        sentences.append(f"An instance without an environment belongs to production; {advice}.")
    if can_keep_name:
        command = f"chora-manifest expect {service} 0{'' if holder == 'production' else f' --environment {holder}'}"
        sentences.append(f'If the service has left {holder} for good, release the name with "{command}".')
    return " ".join(sentences)


def _listed(names: Sequence[str]) -> str:
    omitted = len(names) - _MAX_NAMED_ENVIRONMENTS
    *first, last = [*names[:_MAX_NAMED_ENVIRONMENTS], *([f"{omitted} more"] if omitted > 0 else [])]
    return f"{', '.join(first)} and {last}" if first else last
