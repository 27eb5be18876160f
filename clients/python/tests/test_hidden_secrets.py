"""The client never sends the mark that reads show in place of a secret."""

import unittest

from chora_manifest_client.hidden_secrets import metadata_with_own_secrets, with_own_secrets, without_hidden_parts


class HiddenSecretsTest(unittest.TestCase):
    def test_registers_again_with_its_own_secrets(self) -> None:
        shown = {"REST": "http://new", "SQL": "pg://a:(hidden)@db", "Foreign": "pg://b:(hidden)@db"}
        own = {"REST": "http://old", "SQL": "pg://a:hush@db"}
        self.assertEqual(with_own_secrets(shown, own), {"REST": "http://new", "SQL": "pg://a:hush@db"})

    def test_registers_again_with_the_secrets_in_its_own_metadata(self) -> None:
        shown = {"db": {"urls": ["pg://a:(hidden)@db"]}, "moved": "pg://a:(hidden)@new", "zone": "b"}
        own = {"db": {"urls": ["pg://a:hush@db"]}, "moved": "pg://a:hush@old", "zone": "a"}
        self.assertEqual(metadata_with_own_secrets(shown, own), {**shown, "db": own["db"]})

    def test_calls_only_with_the_harmless_parts_of_an_address(self) -> None:
        self.assertEqual(without_hidden_parts("http://a:(hidden)@web/v1?token=(hidden)&v=2"), "http://web/v1?v=2")
        self.assertEqual(without_hidden_parts("http://web?token=(hidden)"), "http://web")
