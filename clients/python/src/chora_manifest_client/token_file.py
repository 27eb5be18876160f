"""The token that the environment provides, in a variable or in a file."""

import contextlib
import logging
import os
import re

_logger = logging.getLogger("chora_manifest_client")

#: Signs that a text was written for a shell, a template or a reader.
_SIGNS = (
    (r"^[\"'“”„‘’]|[\"'“”‘’]$", "the quotes are part of the value; remove them"),
    (r"^~[\w.-]*([/\\]|$)", '"~" is not replaced by the home directory; write the full path'),
    (r"^#|\s#", 'a comment with "#" is part of the value; remove it'),
    (
        r"\$[{(]|(^|[/\\])\$[A-Za-z_]\w*([/\\]|$)|%[A-Za-z_]\w+%|\{\{.*\}\}|^<.*>$",
        "a variable or placeholder in it is not replaced; write the value itself",
    ),
    (r"^(undefined|null|None|nil)$", "this is what a program prints for a missing value; write the value itself"),
    (r"^(export\s+)?[A-Z_]*(TOKEN|SECRET)=.", '"NAME=" is part of the value; remove it'),
)

#: Random Base64 can begin with two slashes.
_COMMENT = re.compile(r"#|;|//(?![\w+/=-]{20,}$)")

_logged: set[str] = set()


def token_from_environment() -> str | TokenFile | None:
    """The token in ``MANIFEST_AUTH_TOKEN``, or else the file that ``MANIFEST_AUTH_TOKEN_FILE`` names."""
    token, path = os.environ.get("MANIFEST_AUTH_TOKEN"), os.environ.get("MANIFEST_AUTH_TOKEN_FILE")
    if not token:
        return TokenFile(path) if path else None
    _warn(_literal_problem(token.strip()), "MANIFEST_AUTH_TOKEN")
    return token


class TokenFile:
    """Is read for each request, because the token can be replaced. While it cannot be read, the last token is used."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._latest = ""
        self._reported: str | None = None

    def token(self) -> str:
        """Empty if there was none so far."""
        try:
            with open(self._path, "rb") as file:
                self._latest = _first_token(decoded(file.read()))
            self._reported = None
            return self._latest
        except OSError as error:
            # The name is not shown: it can be the token itself, by mistake.
            advice = _literal_problem(self._path) or "check its name and permissions"
            problem = f"the file cannot be read ({error.strerror}); {advice}"
        except ValueError as error:
            problem = str(error)
        if not self._latest:
            _warn(problem)
        elif problem != self._reported:
            self._reported = problem
            _logger.warning("MANIFEST_AUTH_TOKEN_FILE: %s. The last token stays in use.", problem)
        return self._latest


def decoded(content: bytes) -> str:
    """The text of a file that a user saved, without a byte order mark."""
    # UTF-16 without a byte order mark is valid UTF-8 with many zero bytes.
    if b"\0" not in content:
        with contextlib.suppress(UnicodeDecodeError):
            return content.decode("utf-8").lstrip("\ufeff")
    raise ValueError("the file is not UTF-8; save it as UTF-8 (in PowerShell: Set-Content -Encoding utf8)")


def _first_token(text: str) -> str:
    """The file of a member has a second token while the first one is being replaced."""
    lines = [line.strip() for line in text.splitlines()]
    # Without another line, a single word is the token, whatever it begins with.
    has_plain = any(line and not _COMMENT.match(line) for line in lines)
    for number, line in enumerate(lines, 1):
        is_comment = _COMMENT.match(line) is not None
        if not line or (is_comment and re.search(r"\s", line)):
            continue
        if is_comment and has_plain:
            _warn(f"line {number}: ignored as a comment; remove the line")
            continue
        problem = _literal_problem(line)
        _warn(problem and f"line {number}: {problem}")
        return line
    raise ValueError("the file has no token; write the token into it")


def _literal_problem(text: str) -> str | None:
    return next((problem for sign, problem in _SIGNS if re.search(sign, text)), None)


def _warn(problem: str | None, variable: str = "MANIFEST_AUTH_TOKEN_FILE") -> None:
    text = f"{variable}: {problem}"
    if problem is not None and text not in _logged:
        _logged.add(text)
        _logger.warning("%s", text)
