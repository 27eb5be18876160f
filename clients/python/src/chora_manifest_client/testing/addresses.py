"""Addresses that are valid, but that callers probably cannot use. The rules are those of the registry."""

import ipaddress
import re
import socket

_PASSWORD = re.compile(
    r"://[^/?#@:]*:[^/?#]+@|[?&](password|(access[_-]|auth[_-])?token|api[_-]?key|(client[_-])?secret)=[^&]",
    re.IGNORECASE,
)
_HIDDEN = "The address contains a password or a token, which reads hide. Give it to the callers in their own configuration."
_UNREPLACED = "The address contains a variable or placeholder that was not replaced. Use its value."
_FIX = "Use the name or IP address of the machine."
_MAX_TARGETS = 8
_NETWORK_ADDRESS = re.compile(
    r"(https?|wss?|grpcs?|tcp)://\S*|[a-z][a-z\d+.-]*://([^\s/@]*@)?[^\s/,:@]+:\d+([/?]\S*)?|\d+(\.\d+){3}:\d*",
    re.IGNORECASE,
)


def address_problems(address: str, is_endpoint: bool) -> list[str]:
    """``is_endpoint``: whether it must be a network address. Other interfaces can be commands."""
    problems: list[str | None] = []
    if _PASSWORD.search(address):
        problems.append(_HIDDEN)
    if is_endpoint or _NETWORK_ADDRESS.fullmatch(address):
        if re.search(r"\$[{(]|\{\{", address):
            problems.append(_UNREPLACED)
        else:
            for target in _targets(address):
                found = re.fullmatch(r"(\[[^\]]*\]|[^:]*)(?::(.*))?", target, re.DOTALL)
                assert found is not None
                problems += [_host_problem(found[1]), _port_problem(found[2])]
    return list(dict.fromkeys(problem for problem in problems if problem is not None))


def _targets(address: str) -> list[str]:
    """Each ``host`` or ``host:port`` that an address names."""
    if address.lower().startswith("unix:"):
        return []
    listed = re.match(r"ipv([46]):/*(.*)", address, re.IGNORECASE)
    if listed:
        targets = listed[2].split(",")[:_MAX_TARGETS]
        return [f"[{each}]" if listed[1] == "6" and not each.startswith("[") else each for each in targets]
    prefix = r"^(dns:(?!\d+$)(//[^/]*/(?=.)|/*)|[a-z][a-z\d+.-]*://|(https?|grpcs?|tcp):(?!\d+$)/?)"
    authority = re.split(r"[/\\?#]", re.sub(prefix, "", address, flags=re.IGNORECASE))[0]
    return [authority.rpartition("@")[2]]


def _port_problem(port: str | None) -> str | None:
    if port is None or (re.fullmatch(r"0*[0-9]{1,5}", port) and 1 <= int(port.lstrip("0") or "0") <= 65_535):
        return None
    what = "Nobody can connect to this port" if port else "The port after the colon is empty"
    return f"{what}. Use the port on which the service listens, from 1 to 65535."


def _host_problem(host: str) -> str | None:
    if re.search(r"[${}<>]|%[a-z_]\w*%", host, re.IGNORECASE):
        return _UNREPLACED
    if host.lower() in ("null", "none", "nil", "nan") or re.search(r"(^|[.-])(undefined|None)([.-]|$)", host):
        return f'The host "{host}" contains what a program prints for a missing value. {_FIX}'
    invalid = f'"{host}" is not a valid host. {_FIX}'
    name = host.removesuffix(".")
    try:
        if name.startswith("["):
            is_group = ipaddress.IPv6Address(name[1:-1].partition("%")[0]).is_multicast
        elif re.search(r"(^|\.)([0-9]+|0x[0-9a-f]*)$", name, re.IGNORECASE):
            parsed = ipaddress.IPv4Address(socket.inet_aton(name))
            if str(parsed) != name:
                return f'Some clients read the host "{host}" as {parsed}, and others reject it. {_FIX}'
            is_group = parsed.is_multicast or name == "255.255.255.255" or 0 < int(parsed) < 2**24
        else:
            return None if len(host) <= 254 and re.fullmatch(r"(?!-)[\w-]+(\.[\w-]+)*", name) else invalid
    except (ValueError, OSError):
        return invalid
    return f"{host} is not the address of one machine. {_FIX}" if is_group else None
