"""The token in the file that MANIFEST_AUTH_TOKEN_FILE names."""

import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import support  # noqa: F401

from chora_manifest_client import ManifestClient, UnauthorizedError
from chora_manifest_client.testing import TestRegistry


class TokenInFile(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.file = Path(directory.name) / "token"
        registry = TestRegistry(auth_token="right")
        self.addCleanup(registry.stop)
        with mock.patch.dict(os.environ, MANIFEST_AUTH_TOKEN="", MANIFEST_AUTH_TOKEN_FILE=str(self.file)):
            self.client = ManifestClient(registry.url)
        self.addCleanup(self.client.close)

    def register(self) -> str:
        return self.client.register("web", "1.0.0", {"CLI": "web"}, instance_id="a")

    def test_is_read_for_each_request_and_kept_while_the_file_is_missing(self) -> None:
        for encoding in ["utf-8", "utf-8-sig"]:
            self.file.write_text("wrong")
            self.assertRaises(UnauthorizedError, self.register)
            self.file.write_bytes("# from the vault\r\nright\r\nnext\r\n".encode(encoding))
            self.assertEqual(self.register(), "a")
        for _ in range(2):
            self.file.unlink()
            with self.assertLogs("chora_manifest_client", "WARNING") as logs:
                self.assertEqual([self.register(), self.register()], ["a", "a"])
            self.assertEqual(len(logs.output), 1)
            self.assertRegex(logs.output[0], "cannot be read.*last token stays")
            self.file.write_text("right")
            self.register()

    def test_a_file_that_cannot_be_used_causes_a_warning(self) -> None:
        utf16 = ("right".encode("utf-16"), "save it as UTF-8 (in PowerShell: Set-Content -Encoding utf8)")
        for content, cause in [(None, "cannot be read"), utf16, (b"", "no token"), (b'"right"', "quotes")]:
            if content is not None:
                self.file.write_bytes(content)
            with self.assertLogs("chora_manifest_client", "WARNING") as logs:
                self.assertRaises(UnauthorizedError, self.register)
            self.assertIn(cause, logs.output[0])
