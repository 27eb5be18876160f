"""The register of programs: each runs some blocks of the document and checks what they did in the registry."""

from collections.abc import Callable
from dataclasses import dataclass

from document import Block, block, read_blocks
from registry import Registry


@dataclass(frozen=True)
class Program:
    name: str
    blocks: tuple[tuple[str, int], ...]
    run: Callable[[Registry], None]


_programs: dict[str, Program] = {}


def program(name: str, *blocks: tuple[str, int]) -> Callable[[Callable[[Registry], None]], Callable[[Registry], None]]:
    """Enters a function in the register, with the blocks (heading and position) that it runs."""

    def enter(run: Callable[[Registry], None]) -> Callable[[Registry], None]:
        assert name not in _programs, name
        _programs[name] = Program(name, blocks, run)
        return run

    return enter


def all_programs() -> dict[str, Program]:
    return dict(_programs)


def blocks_without_program() -> list[Block]:
    """Python blocks of the document that no program runs."""
    run = {block(heading, position) for each in _programs.values() for heading, position in each.blocks}
    return [each for each in read_blocks() if each.language == "python" and each not in run]
