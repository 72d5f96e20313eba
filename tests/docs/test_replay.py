"""The comparison of the manual's examples with real output."""

from tests.docs.replay import _output_matches


def test_the_output_comparison_ignores_the_size_of_a_proof_bundle():
    shown = [
        "trade.proof: trade 5c77aa01, 7 entries, 2,371 bytes.",
        "7 entries in 2 chains, 1 trade; 7 verified by 4 signatures.",
    ]
    printed = [
        "trade.proof: trade 5c77aa01, 8 entries, 2,508 bytes.",
        "8 entries in 2 chains, 1 trade; 8 verified by 4 signatures.",
    ]
    assert _output_matches(shown, printed)
    assert not _output_matches(shown, [printed[0], printed[1].replace("8 verified", "7 verified")])
    assert not _output_matches(shown, [printed[0], printed[1].replace("2 chains", "1 chain")])


def test_the_output_comparison_detects_a_different_entry_count_for_a_whole_ledger():
    shown = ["9 entries in 2 chains, 1 trade; 9 verified by 9 signatures."]
    assert not _output_matches(shown, [shown[0].replace("9", "10")])
