"""Which clients of a process share its registrations."""

import unittest

import support  # noqa: F401

from chora_manifest_client.address import parse_addresses
from chora_manifest_client.process_registrations import ProcessRegistrations
from chora_manifest_client.testing import TestRegistry

ADDRESS = {"REST": "http://10.0.0.1:80"}


class Registrations(unittest.TestCase):
    def at(self, *hosts: str) -> ProcessRegistrations:
        return ProcessRegistrations(parse_addresses(f"http://{host}/{self.id()}" for host in hosts))

    def test_clients_with_a_common_address_share_them(self) -> None:
        both, second = self.at("one", "two"), self.at("two")
        self.at("TWO:80").note("shop", "a", "staging")
        self.assertEqual([both.caller, second.caller, self.at("one").caller], ["staging", "staging", "plain"])
        self.at("one").note("shop", "b", "development")
        self.assertEqual([both.caller, second.caller], ["plain", "staging"])

    def test_a_new_label_replaces_the_earlier_one_only_while_the_process_has_one_instance(self) -> None:
        registrations = self.at("one")
        for instance_id, label in (("a", None), ("a", "staging"), ("b", "staging")):
            registrations.note("shop", instance_id, label)
        self.assertEqual(registrations.caller, "staging")
        registrations.note("shop", "a", "development")
        self.assertEqual(registrations.caller, "plain")

    def test_a_process_forgets_an_old_address_after_many_others_but_its_open_clients_do_not(self) -> None:
        open_one = self.at("one")
        open_one.note("shop", "a", "staging")
        for port in range(1, 2_001):
            self.at(f"other:{port}")
        self.assertEqual([open_one.caller, self.at("one").caller], ["staging", "plain"])

    def test_they_count_neither_at_another_test_registry_nor_at_the_next_one_on_the_same_port(self) -> None:
        def finds_production(registry: TestRegistry) -> bool:
            client = registry.client()
            client.register("web", "1.0.0", ADDRESS, instance_id="p", permanent=True)
            return bool(client.get_instances("web"))

        with TestRegistry() as first, TestRegistry() as other:
            first.client().register("shop", "1.0.0", ADDRESS, {"environment": "staging"})
            self.assertEqual([finds_production(first), finds_production(other)], [False, True])
        with TestRegistry(parse_addresses(first.url)[0].port) as following:
            self.assertTrue(finds_production(following))
