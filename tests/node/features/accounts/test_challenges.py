"""A challenge works once, for ten minutes, and only with its issuer."""

from passby.node.features._accounts.challenges import VALID_S, Challenges


def test_a_challenge_works_once():
    challenges = Challenges()
    challenge = challenges.issue(0)
    assert [challenges.redeem(challenge, now_s) for now_s in (1, 2, VALID_S)] == [
        True,
        False,
        False,
    ]


def test_expired_altered_and_foreign_challenges_are_refused():
    challenges = Challenges()
    assert not challenges.redeem(challenges.issue(0), VALID_S)
    for forged in ("9" + challenges.issue(0), Challenges().issue(0), "", "ä.ö"):
        assert not challenges.redeem(forged, 1)
