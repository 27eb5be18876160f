"""The instances that a caller reaches. The TypeScript tests run the same table of cases."""

import json
import pathlib
import unittest
from typing import Any, cast

from support.records import record

from chora_manifest_client import ServiceRecord
from chora_manifest_client.boundary_text import boundary_text
from chora_manifest_client.caller import effective_caller
from chora_manifest_client.reach import reached_records

CASES = json.loads((pathlib.Path(__file__).parents[3] / "test/client-cases/reach.json").read_text())
IN_METADATA = ("environment", "manifest_shared")


def record_of(case: dict[str, Any], given: dict[str, Any]) -> ServiceRecord:
    told = {name: case[name] for name in ("claims", "caller") if name in case}
    fields = {name: value for name, value in given.items() if name not in IN_METADATA}
    metadata = {name: given[name] for name in IN_METADATA if name in given}
    return cast(ServiceRecord, record(case.get("service", "web"), metadata=metadata, **fields, **told))


class Reach(unittest.TestCase):
    def test_each_caller_reaches_the_instances_of_the_table(self) -> None:
        for case in CASES["reach"]:
            records = [record_of(case, given) for given in case["instances"]]
            for caller, ids in case["reaches"].items():
                with self.subTest(case["title"], caller=caller):
                    self.assertEqual([each["id"] for each in reached_records(records, caller)], ids)

    def test_a_client_is_the_caller_of_the_table(self) -> None:
        for case in CASES["effectiveCaller"]:
            with self.subTest(**case):
                self.assertEqual(effective_caller(case["own"], case.get("told")), case["is"])


class BoundaryText(unittest.TestCase):
    def test_explains_nothing_if_no_other_environment_has_the_service(self) -> None:
        self.assertIsNone(boundary_text("db", "staging", [], []))
        self.assertIsNone(boundary_text("db", "production", [None], ["production"]))

    def test_advises_to_share_or_to_label_an_unlabelled_instance(self) -> None:
        self.assertEqual(
            boundary_text("db", "staging", [None], []),
            "The service 'db' has instances in production, but a caller in staging does not reach that environment. "
            "To share production's instances with all environments, add \"manifest_shared: true\" to their metadata. "
            "An instance without an environment belongs to production; if it is meant for staging, register it there.",
        )

    def test_names_the_preview_that_keeps_the_name_and_the_command_that_releases_it(self) -> None:
        self.assertEqual(
            boundary_text("db", "a-on-staging", ["staging"], ["staging", "a-on-staging"]),
            "The service 'db' has instances in staging, but a-on-staging has it too or keeps its name, so a caller in "
            "a-on-staging gets only the instances in a-on-staging. To call another environment, name it in the lookup. If the "
            'service has left a-on-staging for good, release the name with '
            '"chora-manifest expect db 0 --environment a-on-staging".',
        )

    def test_names_at_most_five_environments(self) -> None:
        text = boundary_text("db", "plain", [f"staging-{number}" for number in range(7)], [])
        self.assertIn("in staging-0, staging-1, staging-2, staging-3, staging-4 and 2 more, but", text or "")
