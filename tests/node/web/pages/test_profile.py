"""A one-star review, as its author, its subject and a guest who joined later see it."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from tests.node.features.guest_hosting.conftest import Operator, ada
from tests.node.web.browsers import Browser, page_text
from tests.node.web.every_state import unconnected_nodes
from tests.node.web.reviewed import COMPLAINT, badly_reviewed
from tests.shell import run_passby

from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.node.web.reputation_view import reputation_summary, trust_of

__all__ = ["ada"]
pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def ben(ada: Operator, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalNode]:
    with unconnected_nodes(tmp_path_factory.mktemp("p"), "Ben") as (node,):
        node.post("/v1/join", {"address": ada.get("/v1/invite")["link"]})
        badly_reviewed(ada, node, is_named=True)
        yield node


@pytest.mark.long
def test_a_review_by_someone_outside_the_viewers_web_of_trust_is_marked_as_not_counted(
    ada: Operator, ben: LocalNode
) -> None:
    author, carla = ada.get("/v1/id")["author"], ada.take("Carla")
    wait_for("the review", lambda: COMPLAINT in page_text(carla.get(f"/person/{author}")))
    page = page_text(carla.get(f"/person/{author}"))
    assert "1 review" in page
    assert f"★☆☆☆☆ {COMPLAINT}" in page
    assert "Not counted in the rating you see, because this reviewer isn’t closely" in page
    assert "Other people may see a different rating." in page
    assert "No reviews" not in page
    known = ada.node("Carla").call("GET", f"/v1/reputation?author={author}")
    assert reputation_summary(known) == "Ada has 1 review that doesn’t count towards a rating."
    assert "My trades" in page_text(carla.get("/profile"))


def test_a_profile_still_shows_the_shared_trade_after_the_viewer_gave_one_star(
    ada: Operator, ben: LocalNode
) -> None:
    author = ada.get("/v1/id")["author"]
    wait_for("no trust", lambda: ben.get("/v1/reputation", author=author)["steps"] is None)
    assert trust_of(ben.get("/v1/reputation", author=author), "")[-1].joined == "1 trade"
    for scope in ("whole", "look"):
        page = Browser(ben, scope).read(f"/person/{author}")
        assert "1 out of 5 stars" in page
        assert "1 trade with you" in page
        assert COMPLAINT in page
        assert "Not counted" not in page


def test_the_cli_lists_reviews_and_replies(ada: Operator, ben: LocalNode) -> None:
    def reviews(node: LocalNode, *arguments: str) -> str:
        done = run_passby("--home", str(node.home.path), "neighbour", "reviews", *arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    trade = ada.get("/v1/reviews")["reviews"][0]["trade"]
    ada.post(f"/v1/trades/{trade}/rate", {"stars": 3})
    assert "Reply: So sorry" in reviews(ada, "--reply", trade[:8], "So sorry")
    wait_for("the reply", lambda: ben.get("/v1/reviews", author="Ada")["reviews"][0]["reply"])
    output = reviews(ben, "Ada")
    assert "Average rating: 1.0 out of 5" in output
    assert f"  {COMPLAINT}\n  Reply: So sorry" in output
    activity = Browser(ben).read(f"/person/{ada.get('/v1/id')['author']}/said")
    assert activity.count("Reviewed Apples") == activity.count("Replied to a review") == 1


def test_the_join_form_keeps_an_invalid_invite_link_after_rejecting_it(ben: LocalNode) -> None:
    refused = Browser(ben).post("/join", address="passby://join/typo")
    assert refused.status == 422
    assert 'value="passby://join/typo"' in refused.page
