"""The tables that life.py prints: the figures of each run, and then the bounds."""

from collections.abc import Iterable

from life_bounds import BOUNDS, Bound
from life_result import Result, Row

Results = dict[Row, dict[str, Result]]  # by row and system


def print_cells(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|")


def print_head(title: str, *columns: str) -> None:
    print(f"\n## {title}\n")
    print_cells(*Row._fields, *columns)
    print("|---" * (len(Row._fields) + len(columns)) + "|")


def flaws(result: Result) -> list[str]:
    """What no run may have, whatever its system."""
    return [text for text, found in (("TOO BUSY", result.is_too_busy()),
                                     ("A PROGRAM ENDED", result.crashes),
                                     ("FOREIGN VALUES", result.foreign)) if found]


def print_figures(results: Results) -> None:
    print_head("Figures", "system", "failed, %", "hidden, %", "database, %", "stale",
               "last stale, s", "old", "lag, s", "flaws")
    for row, systems in results.items():
        for system, r in systems.items():
            print_cells(*row, system,
                        *(f"{r.percent(n):.2f}" for n in (r.failed, r.hidden, r.database)), r.stale,
                        "" if r.last_stale_s is None else f"{r.last_stale_s:.1f}", r.old,
                        f"{r.lag_s:.2f}", ", ".join(flaws(r)))


def print_sessions(results: Results) -> None:
    print_head("Sessions, locks and restarts", "system", "active lost", "idle lost", "kept lost",
               "granted twice", "all failed", "closed", "stale while down", "stale when cut off")
    for row, systems in results.items():
        for system, r in systems.items():
            print_cells(*row, system, r.active_lost, r.idle_lost, f"{r.kept_lost} of {r.kept}",
                        r.granted_twice, r.all_failed(), r.closed + r.session_closed,
                        r.stale_while_down, r.stale_when_cut_off)


def describe(bound: Bound | None) -> str:
    if not bound:
        return ""
    figure = f"{round(bound.figure, 2):g}"
    if bound.limit is None:
        return f"{figure}, NO PEER"
    return f"{figure} <= {bound.limit:g}" if bound.holds() else f"{figure} > {bound.limit:g}"


def print_bounds(system: str, results: Results) -> bool:
    """True if all hold."""
    rows = {row: {b.name: b for b in BOUNDS[system](row, systems[system], systems)}
            for row, systems in results.items() if system in systems}
    if not rows:
        return True
    names = list(dict.fromkeys(name for bounds in sorted(rows.values(), key=len, reverse=True)
                               for name in bounds))
    print_head(f"Bounds of `{system}`", *names, "verdict")
    for row, bounds in rows.items():
        missed = [name for name, bound in bounds.items() if not bound.holds()]
        print_cells(*row, *(describe(bounds.get(name)) for name in names),
                    f"MISSED: {'; '.join(missed)}" if missed else "holds")
    print()
    for name in names:
        held = [bounds[name].holds() for bounds in rows.values() if name in bounds]
        print(f"{system}, {name}: holds in {sum(held)} of {len(held)} rows")
    return all(bound.holds() for bounds in rows.values() for bound in bounds.values())


def report(results: Results, wanted: Iterable[tuple[Row, str]]) -> bool:
    """True if each wanted run has a result, no run has a flaw, and all bounds hold."""
    print_figures(results)
    print_sessions(results)
    held = [print_bounds(system, results) for system in reversed(BOUNDS)]
    faults = [(row, system, "BROKEN") for row, system in wanted if system not in results[row]]
    faults += [(row, system, flaw) for row, systems in results.items()
               for system, result in systems.items() for flaw in flaws(result)]
    for row, system, fault in faults:
        print(f"{fault}:", *row, system)
    return all(held) and not faults
