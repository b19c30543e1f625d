"""Long runs are split into shares, so that each part of `make check-long` stays short."""

import os


def share_of(items, variable):
    """With 2/3 in that variable of the environment: the second, fifth, eighth... Else all."""
    number, count = map(int, os.environ.get(variable, "1/1").split("/"))
    assert 1 <= number <= count, f"{variable} must be like 2/3"
    return list(items)[number - 1::count]
