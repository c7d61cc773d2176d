"""The `simulate` decorator. Hosts import this module too, so it does not import pytest."""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, overload

from .options import Program, Simulation


def _role_name(role: str | Callable[..., object]) -> str:
    name = role if isinstance(role, str) else role.__name__
    return name.strip("_<>").replace("_", "-").lower()


def _mocked(function: Callable[..., object], is_test: bool) -> list[str]:
    """Return the parameters that `@patch` supplies, and that pytest would treat as fixtures."""
    names, count = [], 0
    for patch in getattr(function, "patchings", []):
        default = sys.modules[type(patch).__module__].DEFAULT
        if patch.attribute_name:
            patches = [patch, *patch.additional_patchers]
            names += [each.attribute_name for each in patches if each.new is default]
        # pytest itself omits the positional mocks of the test function.
        elif patch.new is default and not is_test:
            count += 1
    return names + list(inspect.signature(function).parameters)[:count]


@overload
def simulate(test: Callable[..., object], /) -> Callable[..., None]: ...


@overload
def simulate(
    *,
    copies: int = ...,
    endless: bool = ...,
    hosts: Mapping[Callable[..., object], int] | None = ...,
    seeds: int | Iterable[int] = ...,
    servers: int = ...,
    duration: str = ...,
    faults: str = ...,
    environment: Mapping[str, str] | None = ...,
    scenario: str = ...,
    program: str | Mapping[Any, str] = ...,
    held_within: Mapping[str, str] | None = ...,
    strict: bool | None = ...,
    ignore_fixtures: Collection[str] = ...,
) -> Callable[[Callable[..., object]], Callable[..., None]]: ...


def simulate(
    test: Callable[..., object] | None = None,
    /,
    *,
    copies: int = 1,
    endless: bool = False,
    hosts: Mapping[Callable[..., object], int] | None = None,
    seeds: int | Iterable[int] = 20,
    servers: int = 3,
    duration: str = "60s",
    faults: str = "standard",
    environment: Mapping[str, str] | None = None,
    scenario: str = "",
    program: str | Mapping[Any, str] = "",
    held_within: Mapping[str, str] | None = None,
    strict: bool | None = None,
    ignore_fixtures: Collection[str] = (),
) -> Any:
    """Run a pytest test inside the simulation, once for each seed.

    Each function may be async, and may take a `host` argument (a `Host`) and the values of
    `pytest.mark.parametrize`. It cannot use fixtures, because it runs in another process.

    Args:
        copies: The number of hosts that run the test function, under the name `host`.
        endless: Whether the test function may still be running when the run ends.
        hosts: Other functions, which need not return, each with its number of hosts.
        seeds: The seeds, or their number. ZABSIM_SEED and ZABSIM_SEEDS override it.
        servers: The size of the ensemble.
        duration: The length of the fault period, in virtual time.
        faults: A fault profile (`zabsim list profiles`).
        environment: Variables for the hosts, which do not inherit those of pytest.
        scenario: TOML to add to the scenario, such as settings and `[[fault]]` tables.
        program: TOML keys to add to each `[[program]]` table, such as `jaas` and `tls`. A
            mapping has the keys for single roles: "host", or a function of `hosts`.
        held_within: For a claim's name, the time after the faults end within which a host must
            hold it, as in {"leader": "30s"}.
        strict: With False, only warn if the hosts cannot connect, check nothing or meet no fault,
            or if a restart hides a failure. With True, the hosts must also try to connect.
        ignore_fixtures: Autouse fixtures that the test does not need. They run only in pytest.
    """
    if test is not None and not callable(test):
        raise TypeError("simulate takes only keyword options\nhint: write simulate(copies=3)")
    if isinstance(seeds, int):
        seeds = range(1, seeds + 1)
    chosen = seeds if isinstance(seeds, range) else list(seeds)

    def decorate(function: Callable[..., object]) -> Callable[..., None]:
        programs = {"host": Program(function, copies)}
        for other, count in (hosts or {}).items():
            name = _role_name(other)
            if name in programs:
                raise ValueError(f'duplicate host name "{name}"\nhint: rename the function')
            programs[name] = Program(other, count)
        by_role = dict.fromkeys(programs, program) if isinstance(program, str) else program
        for role, keys in by_role.items():
            if (name := _role_name(role)) not in programs:
                raise ValueError(f'unknown role "{name}"\nhint: use one of {", ".join(programs)}')
            programs[name] = programs[name]._replace(keys=keys)
        wanted: dict[str, inspect.Parameter] = {}
        for body, *_ in programs.values():
            if inspect.isgeneratorfunction(body) or inspect.isasyncgenfunction(body):
                raise TypeError(f"{body.__name__} is a generator, so its body would never run")
            given = ["host", *_mocked(body, is_test=body is function)]
            for name, parameter in inspect.signature(body).parameters.items():
                is_variadic = parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
                if name not in given and parameter.default is parameter.empty and not is_variadic:
                    wanted[name] = inspect.Parameter(name, parameter.POSITIONAL_OR_KEYWORD)
        simulation = Simulation(
            programs, endless, chosen, servers, duration, faults, environment or {}, scenario,
            held_within or {}, strict, ignore_fixtures,
        )

        @functools.wraps(function)
        def run(*_: object, **arguments: Any) -> None:
            __tracebackhide__ = True
            if "request" not in arguments:
                raise TypeError(
                    "only pytest can call a simulated test\n"
                    "hint: use a plain function or class, not unittest.TestCase"
                )
            from .search import run_test

            request = arguments["request"]
            run_test(simulation, request, {n: v for n, v in arguments.items() if n in wanted})

        # pytest passes the arguments that this signature lists.
        request = inspect.Parameter("request", inspect.Parameter.POSITIONAL_OR_KEYWORD)
        vars(run).update(
            __signature__=inspect.Signature(list({**wanted, "request": request}.values())),
            zabsim_functions={name: each.function for name, each in programs.items()},
            zabsim_test=run,
        )
        return run

    return decorate if test is None else decorate(test)
