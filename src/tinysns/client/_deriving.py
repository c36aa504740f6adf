"""Derive the methods of User and of the blocking classes, so that each call is written once.

A derived method has the parameters, types and description of the original one.
"""

import functools
import inspect
from collections.abc import Callable, Coroutine
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")


class Run(Protocol):
    """Runs a coroutine on the clients' event loop, and returns its result."""

    def __call__(self, work: Coroutine[Any, Any, T], /) -> T: ...


def for_user(
    part: Callable[[Any], T], method: Callable[Concatenate[T, str, P], Coroutine[Any, Any, R]]
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, R]]:
    """Return a method that calls `method` of `part(self)`, with `self.name` as its first argument."""

    @functools.wraps(method)
    async def derived(self: Any, /, *arguments: P.args, **options: P.kwargs) -> R:
        return await method(part(self), self.name, *arguments, **options)

    signature = inspect.signature(method)
    own, _, *others = signature.parameters.values()
    vars(derived)["__signature__"] = signature.replace(parameters=(own, *others))
    return derived


def blocking(
    part: Callable[[Any], T], method: Callable[Concatenate[T, P], Coroutine[Any, Any, R]]
) -> Callable[Concatenate[Any, P], R]:
    """Return a method that passes the call of `method` of `part(self)` to `self._wait`."""

    @functools.wraps(method)
    def derived(self: Any, /, *arguments: P.args, **options: P.kwargs) -> R:
        result: R = self._wait(method(part(self), *arguments, **options))
        return result

    return derived
