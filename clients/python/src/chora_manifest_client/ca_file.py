"""The certificates that a client trusts, in a file that can change."""

import os
import re
import ssl

from . import clock
from .errors import ValidationError
from .token_file import decoded

#: How often the file is read again.
_READ_EVERY_SECONDS = 1.0

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----", re.ASCII)

type FilePath = str | os.PathLike[str]

#: ``None`` stands for the certificates of the system.
type Trust = ssl.SSLContext | CaFile | None


def trust_of(ca_file: FilePath | None, ssl_context: ssl.SSLContext | None) -> Trust:
    """One of the arguments, or else the file that ``MANIFEST_CA_FILE`` names. Raises ``ValidationError``."""
    if ca_file is None:
        path = os.environ.get("MANIFEST_CA_FILE")
        return ssl_context or (CaFile(path, "MANIFEST_CA_FILE") if path else None)
    if ssl_context is not None:
        raise _invalid("Pass either ca_file or ssl_context, not both.")
    if not isinstance(ca_file, (str, os.PathLike)) or "-----BEGIN" in str(ca_file):
        raise _invalid("ca_file must be the path of a file with certificates.")
    return CaFile(os.fspath(ca_file), "ca_file")


class CaFile:
    """Follows the changes of the file. While it cannot be used, the last certificates stay. Thread safe without a lock."""

    def __init__(self, path: str, setting: str) -> None:
        """Raises ``ValidationError`` if the file cannot be used now."""
        self._path = os.path.abspath(path)  # daemons change their directory
        self._certificates = ""
        self._read_at = clock.monotonic()
        try:
            self._read()
        except (OSError, ValueError) as problem:
            reason = getattr(problem, "strerror", None) or problem
            advice = '"chora-manifest ca" prints the CA of a cluster.'
            raise _invalid(f'{setting} "{path}" cannot be used: {reason}. {advice}') from None

    def context(self) -> ssl.SSLContext:
        """The same object until the certificates change."""
        if clock.monotonic() - self._read_at >= _READ_EVERY_SECONDS:
            self._read_at = clock.monotonic()
            try:
                self._read()
            except (OSError, ValueError):
                pass  # it is being replaced
        return self._context

    def _read(self) -> None:
        with open(self._path, "rb") as file:
            # Without the text between them, because ``ssl`` accepts only ASCII.
            certificates = "\n".join(_CERTIFICATE.findall(decoded(file.read())))
        if not certificates:
            raise ValueError("it has no certificate in PEM")
        if certificates != self._certificates:
            # The default context trusts an intermediate CA without its root.
            self._context = ssl.create_default_context(cadata=certificates)
            self._certificates = certificates


def _invalid(message: str) -> ValidationError:
    return ValidationError("validation_error", message, field="ca_file")
