import unittest
from typing import Any

import support  # noqa: F401
from support.records import record

from chora_manifest_client import ServiceNotFoundError
from chora_manifest_client.rotation import Rotation
from chora_manifest_client.waiting import Resolution


class Turns(unittest.TestCase):
    def choose(self, rotation: Rotation, *records: dict[str, Any]) -> str:
        chosen: Any = rotation.choose(records)  # type: ignore[arg-type]
        return str(chosen["id"])

    def test_instances_that_are_up_are_chosen_in_turn(self) -> None:
        rotation = Rotation(lambda: 0.5)
        three = [record(id=f"o-{n}") for n in range(3)]
        found: list[str] = [self.choose(rotation, *three) for _ in range(5)]
        self.assertEqual(found, ["o-1", "o-2", "o-0", "o-1", "o-2"])

    def test_only_the_best_health_is_chosen(self) -> None:
        rotation = Rotation()
        unhealthy, unknown, up = (record(id=f"o-{status}", status=status) for status in ("unhealthy", "unknown", "up"))
        for _ in range(3):
            self.assertEqual(self.choose(rotation, unhealthy, unknown, up), "o-up")
            self.assertEqual(self.choose(rotation, unhealthy, unknown), "o-unknown")
            self.assertEqual(self.choose(rotation, unhealthy), "o-unhealthy")

    def test_a_name_that_several_services_share_means_the_one_that_is_spelled_like_it(self) -> None:
        rotation = Rotation()
        own, other, third = record(id="own", status="unhealthy"), record(id="a", consul_name="a_"), record(consul_name="a.")
        self.assertEqual([self.choose(rotation, other, own) for _ in range(2)], ["own"] * 2)
        self.assertEqual(self.choose(rotation, other), "a")
        self.assertRaisesRegex(ServiceNotFoundError, "same native name", self.choose, rotation, other, third)
        found: Any = {"one": [other, own], "none": [other, third]}
        self.assertEqual(Resolution(found, rotation).waiting, {"one": "unhealthy", "none": "missing"})

    def test_the_same_instances_are_examined_once(self) -> None:
        looks = []

        class Watched(dict[str, Any]):
            def get(self, key: str, default: Any = None) -> Any:
                looks.append(key)
                return super().get(key, default)

        rotation = Rotation(lambda: 0.0)
        records: Any = tuple(Watched(record(id=f"o-{n}")) for n in range(3))
        rotation.choose(records)
        looks.clear()
        self.assertEqual([rotation.choose(records)["id"] for _ in range(3)], ["o-1", "o-2", "o-0"])
        self.assertEqual(looks, [])

    def test_clients_begin_with_different_instances(self) -> None:
        three = [record(id=f"o-{n}") for n in range(3)]
        self.assertEqual(len({self.choose(Rotation(), *three) for _ in range(200)}), 3)

    def test_draining_instances_are_skipped_while_another_one_is_up(self) -> None:
        rotation = Rotation(lambda: 0.0)
        draining, unhealthy, up = record(id="o-1", draining=True), record(id="o-2", status="unhealthy"), record(id="o-3")
        self.assertEqual([self.choose(rotation, draining, unhealthy, up) for _ in range(2)], ["o-3", "o-3"])
        self.assertEqual(self.choose(rotation, draining, unhealthy), "o-1")

    def test_instances_are_chosen_in_proportion_to_their_weights(self) -> None:
        draws = (n / 100 for n in range(100))
        rotation = Rotation(lambda: next(draws))
        found = [self.choose(rotation, record(id="o-1"), record(id="o-2", weight=25)) for _ in range(100)]
        self.assertEqual(found.count("o-1"), 80)


if __name__ == "__main__":
    unittest.main()
