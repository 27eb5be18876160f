"""Recognises a bad URL. Its errors would raise the rate of all instances, and so hide a broken one."""


_MAX_REQUESTS = 100


class FailingRequests:
    def __init__(self) -> None:
        #: Where each request has got an error since it last worked, with the oldest request first. ``None`` means that the
        #: request has failed at several instances.
        self.failing_at: dict[str, object | None] = {}

    def note(self, instance: object, request: str, is_error: bool) -> bool:
        """Returns whether the request fails at several instances, so that its error says nothing about one of them."""
        is_common = self.failing_at.pop(request, instance) is not instance
        if not is_error:
            return False
        self.failing_at[request] = None if is_common else instance
        if len(self.failing_at) > _MAX_REQUESTS:
            del self.failing_at[next(iter(self.failing_at))]
        return is_common
