"""Which installs generate a storage pool's password. No node is schedulable, so no pod runs;
test_chart_store.py uses such a password."""

import base64
import itertools
import json

import pytest

from release import CHART, NAME

SHOP = {"type": "redis", "port": 6379}
SECRET = f"{NAME}-shop-password"
NUMBERS = itertools.count()


class Namespace:
    def __init__(self, lab):
        self.lab, self.name = lab, f"team{next(NUMBERS)}"
        lab.kubectl("create", "namespace", self.name)

    def helm(self, *words, **options):
        return self.lab.helm(*words, "--namespace", self.name, **options)

    def kubectl(self, *words, **options):
        return self.lab.kubectl(*words, "--namespace", self.name, **options)

    def apply(self, pools, *options):
        """Returns the chart's notes."""
        return self.helm("upgrade", "--install", NAME, CHART, "--no-hooks", "--values=-", *options,
                         stdin=json.dumps({"pools": pools})).partition("NOTES:")[2]

    def generated(self):
        """The password in the Secret, or None."""
        text = self.kubectl("get", "secret", SECRET, "--ignore-not-found", "-o",
                            "jsonpath={.data.password}")
        return base64.b64decode(text).decode() or None

    def is_used(self):
        return SECRET in self.kubectl("get", "statefulset", f"{NAME}-shop-0", "-o", "json")

    def uninstall(self):
        self.kubectl("wait", "--for=create", f"pvc/data-{NAME}-shop-0-0", "--timeout=120s")
        self.helm("uninstall", NAME, "--no-hooks")


@pytest.fixture(scope="module")
def empty_lab(module_lab):
    module_lab.kubectl("cordon", "--selector=kubernetes.io/os=linux")
    return module_lab


@pytest.fixture
def team(empty_lab):
    return Namespace(empty_lab)


def test_upgrades_and_a_new_release_keep_the_first_password(team):
    notes = team.apply({"shop": SHOP})
    password = team.generated()
    assert len(password) == 32 and team.is_used()
    assert SECRET in notes and password not in notes and "WARNING" not in notes
    for options in ([], ["--reuse-values"]):
        team.apply({"shop": {**SHOP, "memoryMb": 100}}, *options)
        assert team.generated() == password and team.is_used()
    team.uninstall()
    team.apply({"shop": SHOP})
    assert team.generated() == password and team.is_used()
    other = Namespace(team.lab)
    other.apply({"shop": SHOP})
    assert other.generated() not in (None, password)


@pytest.mark.parametrize("first", [{"shop": {**SHOP, "generatePassword": False}}, {}],
                         ids=["old pool", "new pool"])
def test_an_upgrade_adds_none(team, first):
    team.apply(first)
    assert "shop has no password" in team.apply({"shop": SHOP})
    assert team.generated() is None and not team.is_used()


def test_retained_volumes_get_none(team):
    team.apply({"shop": {**SHOP, "generatePassword": False}})
    team.uninstall()
    notes = team.apply({"shop": SHOP, "sho": {**SHOP, "port": 6380}})
    assert "shop has no password" in notes and f"{NAME}-sho-password" in notes
    assert team.generated() is None and not team.is_used()


def test_the_retry_of_a_failed_install_gets_one(team):
    failed = team.lab.attempt("helm", "install", NAME, CHART, "--namespace", team.name,
                              "--timeout=1s")
    assert "pre-install" in failed.stderr
    team.apply({"shop": SHOP})
    assert team.generated() and team.is_used()


@pytest.mark.parametrize("own", [{"passwordSecret": "mine"}, {"spec": {"auth": {"password": "p"}}},
                                 {"spec": {"redis_users": {"app": f"on #{'0' * 64} ~* +@all"}}}])
def test_a_pool_with_its_own_login_gets_none(team, own):
    team.apply({"shop": {**SHOP, **own}})
    assert team.generated() is None


def test_a_secret_of_the_user_with_that_name_is_left_alone(team):
    team.kubectl("create", "secret", "generic", SECRET, "--from-literal=password=mine")
    team.apply({"shop": {**SHOP, "passwordSecret": SECRET}})
    assert SECRET not in team.helm("get", "notes", NAME)
    team.apply({"shop": SHOP})
    assert team.generated() == "mine" and not team.is_used()


def test_it_can_be_given_up_and_a_rollback_brings_it_back(team):
    team.apply({"shop": SHOP})
    password = team.generated()
    team.apply({"shop": {**SHOP, "generatePassword": False}})
    assert not team.is_used()
    team.helm("rollback", NAME, "1", "--no-hooks")
    assert team.generated() == password and team.is_used()
