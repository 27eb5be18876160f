"""The package as such."""

import ast
import importlib.util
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
OLDEST = (3, 9)

#: Only a program that uses one of these libraries imports its adapter.
LIBRARIES_OF_ADAPTERS = {
    "for_aiohttp.py": ("aiohttp", "yarl"),
    "for_httpx.py": ("httpx",),
    "for_httpx2.py": ("httpx2",),
    "for_requests.py": ("requests", "urllib3"),
}


def has_other_typed_dict() -> bool:
    if importlib.util.find_spec("typing_extensions") is None:
        return False
    return importlib.import_module("typing_extensions").TypedDict is not typing.TypedDict


def too_new(text: str) -> str:
    """What the oldest Python that the package promises cannot read or run in a source; empty where there is nothing."""
    try:
        tree = ast.parse(text, feature_version=OLDEST)
    except SyntaxError as problem:
        return str(problem)
    # Types are joined with | from 3.10 on. It is looked for everywhere, as these sources have no other use for it.
    lines = [node.lineno for node in ast.walk(tree) if isinstance(node, ast.BinOp) and isinstance(node.op, ast.BitOr)]
    return f"X | Y in lines {lines}" if lines else ""


class Package(unittest.TestCase):
    def test_states_one_version(self) -> None:
        text = (support.PROJECT / "pyproject.toml").read_text(encoding="utf-8")
        found = re.search(r'^version = "(.+)"$', text, re.MULTILINE)
        self.assertEqual(found and found.group(1), __version__)

    def test_is_marked_as_typed(self) -> None:
        self.assertTrue((PACKAGE / "py.typed").exists())

    @unittest.skipIf(sys.version_info < (3, 11), "this Python cannot describe the filters")
    def test_frameworks_can_read_the_types_of_all_calls(self) -> None:
        for kind in (ManifestClient, CachedRegistry):
            for name, method in inspect.getmembers(kind, inspect.isfunction):
                with self.subTest(f"{kind.__name__}.{name}"):
                    typing.get_type_hints(method)

    @unittest.skipIf(sys.version_info >= (3, 12), "this Python has one kind of TypedDict")
    @unittest.skipUnless(has_other_typed_dict(), "no typing_extensions, or an old one, is installed")
    def test_pydantic_accepts_the_types_of_the_records(self) -> None:
        # It checks this, because it cannot read the optional keys of the other kind.
        self.assertNotEqual(type(ServiceRecord).__module__, "typing")

    @unittest.skipUnless(hasattr(sys, "stdlib_module_names"), "this Python cannot list its standard library")
    def test_imports_the_standard_library_only(self) -> None:
        for source in PACKAGE.rglob("*.py"):
            tree = ast.parse(source.read_text(encoding="utf-8"))
            allowed = {*getattr(sys, "stdlib_module_names"), *LIBRARIES_OF_ADAPTERS.get(source.name, ())}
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

    def test_is_written_in_what_the_oldest_python_reads(self) -> None:
        for source in sorted(support.PROJECT.rglob("*.py")):
            with self.subTest(source.name):
                self.assertEqual(too_new(source.read_text(encoding="utf-8")), "")

    def test_what_the_oldest_python_does_not_read_is_found(self) -> None:
        for text in ("match x:\n    case 1: pass", "try: pass\nexcept* OSError: pass", "A = int | None"):
            with self.subTest(text):
                self.assertNotEqual(too_new(text), "")

    def test_errors_survive_the_way_between_processes(self) -> None:
        error = ServiceNotFoundError("service_not_found", "no such service", value="s", http_status=404)
        copy = pickle.loads(pickle.dumps(error))
        self.assertEqual((type(copy), str(copy), vars(copy)), (type(error), str(error), vars(error)))

    def test_an_error_is_made_of_a_code_and_a_message(self) -> None:
        error = ManifestError("some_code", "what happened")
        self.assertEqual((error.error_code, error.message, error.retryable), ("some_code", "what happened", False))


if __name__ == "__main__":
    unittest.main()
