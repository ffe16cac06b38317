"""test_recipes.py: each recipe works on machines that are made of namespaces, with this server and with etcd."""
import os
import re

import pytest
from tutorials import PAGES, TUTORIALS, check_page

from harness.servers import PROGRAMS

pytestmark = [pytest.mark.namespaces, pytest.mark.slow]

RECIPES = [page for page in PAGES if page.startswith("recipes/")]
FOR_KUBEADM = [page for page in RECIPES if "kubeadm" in page]
FOR_SYSTEMD = [page for page in RECIPES if page not in FOR_KUBEADM]


@pytest.mark.parametrize("recipe", FOR_SYSTEMD)
def test_a_recipe_works_with_this_server(recipe):
    check_page(recipe)


@pytest.mark.releases
@pytest.mark.parametrize("recipe", FOR_SYSTEMD)
@pytest.mark.prerelease
def test_a_recipe_works_with_etcd(recipe):
    check_page(recipe, ETCD_PROGRAMS=os.path.dirname(PROGRAMS["newest"]))


@pytest.mark.kubernetes
@pytest.mark.parametrize("recipe", FOR_KUBEADM)
def test_a_recipe_works_on_a_node_of_kubeadm(recipe):
    check_page(recipe)


def test_each_recipe_has_its_parts_and_is_listed_and_uses_no_helper_of_the_book():
    # The backup recipe is the template: the others need the same headings, and the same bold labels at the top and bottom.
    template = (TUTORIALS / "recipes/backup.md").read_text()
    purpose, prerequisites, *_, untested = re.findall(r"(?m)^\*\*.+?\*\*", template)
    assert (headings := re.findall(r"\n## .*\n", template))
    for recipe in set(RECIPES) - {"recipes/README.md"}:
        text = (TUTORIALS / recipe).read_text()
        for part in purpose, prerequisites, " minutes", *headings, untested:
            assert part in text, f"{recipe} lacks {part.strip()}"
        assert not re.search(r"(?m)repeat_until|^ready |TUTORIALS", text), f"{recipe} uses begin.sh"
        assert f"({recipe})" in (TUTORIALS / "SUMMARY.md").read_text()
        assert f"({os.path.basename(recipe)})" in (TUTORIALS / "recipes/README.md").read_text()
