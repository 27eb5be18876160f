"""The package as such."""

import ast
import inspect
import pickle
import re
import sys
import typing
import unittest

import support

from chora_manifest_client import (
    CachedRegistry,
    ManifestClient,
    ManifestError,
    ServiceNotFoundError,
    ServiceRecord,
    __version__,
)

PACKAGE = support.PROJECT / "src" / "chora_manifest_client"

#: Only a program that uses one of these libraries imports its adapter.
LIBRARIES_OF_ADAPTERS = {
    "for_aiohttp.py": ("aiohttp", "yarl"),
    "for_httpx.py": ("httpx",),
    "for_httpx2.py": ("httpx2",),
    "for_requests.py": ("requests", "urllib3"),
}


class Package(unittest.TestCase):
    def test_states_one_version(self) -> None:
        text = (support.PROJECT / "pyproject.toml").read_text(encoding="utf-8")
        found = re.search(r'^version = "(.+)"$', text, re.MULTILINE)
        self.assertEqual(found and found.group(1), __version__)

    def test_says_how_to_use_a_client_with_multiprocessing(self) -> None:
        with ManifestClient("http://127.0.0.1:1") as client:
            for shared in (client, CachedRegistry(client)):
                with self.assertRaisesRegex(TypeError, "Create a client in each process"):
                    pickle.dumps(shared)

    def test_is_marked_as_typed(self) -> None:
        self.assertTrue((PACKAGE / "py.typed").exists())

    def test_frameworks_can_read_the_types_of_all_calls(self) -> None:
        for kind in (ManifestClient, CachedRegistry):
            for name, method in inspect.getmembers(kind, inspect.isfunction):
                with self.subTest(f"{kind.__name__}.{name}"):
                    typing.get_type_hints(method)

    def test_frameworks_can_tell_the_optional_keys_of_a_record(self) -> None:
        self.assertIn("name", ServiceRecord.__required_keys__)
        self.assertIn("lease_id", ServiceRecord.__optional_keys__)

    def test_imports_the_standard_library_only(self) -> None:
        for source in PACKAGE.rglob("*.py"):
            tree = ast.parse(source.read_text(encoding="utf-8"))
            allowed = {*sys.stdlib_module_names, *LIBRARIES_OF_ADAPTERS.get(source.name, ())}
            for branch in [node for node in tree.body if isinstance(node, ast.If)]:
                tree.body.remove(branch)  # imports for type checkers
            for node in ast.walk(tree):
                modules = []
                if isinstance(node, ast.Import):
                    modules = [alias.name for alias in node.names]
                elif isinstance(node, ast.ImportFrom) and node.level == 0:
                    modules = [str(node.module)]
                elif isinstance(node, ast.ImportFrom):
                    self.assertNotIn(f"{node.module}.py", LIBRARIES_OF_ADAPTERS)
                for module in modules:
                    with self.subTest(f"{source.name}: {module}"):
                        self.assertIn(module.partition(".")[0], allowed)

    def test_errors_survive_the_way_between_processes(self) -> None:
        error = ServiceNotFoundError("service_not_found", "no such service", value="s", http_status=404)
        copy = pickle.loads(pickle.dumps(error))
        self.assertEqual((type(copy), str(copy), vars(copy)), (type(error), str(error), vars(error)))

    def test_an_error_is_made_of_a_code_and_a_message(self) -> None:
        error = ManifestError("some_code", "what happened")
        self.assertEqual((error.error_code, error.message, error.retryable), ("some_code", "what happened", False))


if __name__ == "__main__":
    unittest.main()
