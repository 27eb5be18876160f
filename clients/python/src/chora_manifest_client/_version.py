"""The package's version; a test holds it equal to the one in pyproject.toml."""

__version__ = "0.9.0"
