"""The errors with which a registry for tests refuses a request."""

from typing import Any

from ..suggestions import question_for


class Rejection(Exception):
    """An error response."""

    def __init__(self, status: int, code: str, message: str, **more: Any) -> None:
        super().__init__(message)
        self.status = status
        self.body = {"error": code, "message": message, **more}


def invalid(field_name: str, problem: str, value: Any = None, code: str = "validation_error") -> Rejection:
    more = {} if value is None else {"value": value}
    question = "" if code == "invalid_parameter" else question_for(field_name, value)
    message = f"{field_name} {problem}.{question}"
    return Rejection(422 if code == "invalid_version" else 400, code, message, field=field_name, **more)
