"""Valid values that were probably meant in place of rejected ones."""

import re
from typing import Any


def question_for(field: str, value: Any) -> str:
    """The end of an error message, with a space before it. Empty without a suggestion."""
    meant = _meant(field, value.strip()) if isinstance(value, str) and len(value) <= 256 else None
    return "" if meant is None or meant == value else f' Did you mean "{meant}"?'


def _meant(field: str, text: str) -> str | None:
    hyphenated = re.sub(r"[\s_.:/]+", "-", text).strip("-")
    if re.fullmatch(r"name|service_name|report_as|names\[\d+\]|metadata\.dependencies\.\d+", field):
        # The result is the native name of a service that was registered under this name through Consul's API.
        plain = re.sub("[\u2010-\u2015\u2212]", "-", text)
        is_obvious = re.fullmatch(r"[ -~]{1,64}", plain) and re.search(r"[a-zA-Z0-9]", plain)
        return re.sub(r"[^a-z0-9-]", "-", plain.lower()) if is_obvious else None
    if re.fullmatch(r"metadata\.tags\.\d+", field):
        return hyphenated.lower() if re.fullmatch(r"[a-zA-Z0-9-]{1,64}", hyphenated) else None
    if field in ("id", "instance_id"):
        return hyphenated if re.fullmatch(r"[a-zA-Z0-9-]{1,128}", hyphenated) else None
    if field == "version":
        found = re.fullmatch(r"[vV]?(\d{1,15})(?:\.(\d{1,15}))?(?:\.(\d{1,15}))?([-+][a-zA-Z][a-zA-Z0-9.]*)?", text, re.ASCII)
        return ".".join(str(int(part or 0)) for part in found.groups()[:3]) + (found[4] or "") if found else None
    if field in ("interfaces.REST", "interfaces.gRPC"):
        found = re.fullmatch(r"(\w+://)?([\da-fA-F]*:[\da-fA-F]*:[\da-fA-F:.]*)(:\d{2,5}(?:/\S*)?)", text)
        scheme = "http://" if field == "interfaces.REST" else ""
        return f"{found[1] or scheme}[{found[2]}]{found[3]}" if found else None
    return None
