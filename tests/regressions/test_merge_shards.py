"""`merge` names the shards that are missing or unfinished."""

import json

import pytest
from images import job, without_image


@pytest.fixture(autouse=True)
def scenario(project):
    project.scenario(without_image(job("true")))


def shard(project, index, *options, seeds="1..6"):
    out = f"s{index}"
    project.zabsim(
        "campaign", "app.toml", "--seeds", seeds, "--shard", f"{index}/3", "--out", out, *options
    )
    return out


def gaps(project, *inputs):
    return json.loads(project.zabsim("merge", "--json", *inputs)).get("cut_short", "")


def test_missing_shards_are_named_in_every_output(project):
    missing = "shard 1/3 is missing, shard 3/3 is missing"
    assert missing in project.zabsim("merge", shard(project, 2))
    text = project.zabsim("merge", "s2", "absent", "--require-complete", "--out", "part", code=2)
    assert f"error: the results are incomplete: {missing}" in text
    assert "absent has no campaign" in text
    project.zabsim("report", "part")
    for name in ["summary.txt", "summary.json", "report.html"]:
        assert missing in (project.directory / "part" / name).read_text()
    project.zabsim("merge", "part", shard(project, 1), shard(project, 3), "--require-complete")


def test_a_shard_of_other_seeds_fills_no_gap(project):
    shards = [shard(project, 1), shard(project, 2), shard(project, 3, seeds="7..12")]
    assert "shard 3/3 is missing (app.toml with seeds 1..6)" in gaps(project, *shards)


def test_an_empty_shard_is_not_missing(project):
    assert not gaps(project, *(shard(project, index, seeds="1..2") for index in [1, 2]))


@pytest.mark.parametrize(("seeds", "limit", "kept"), [("1..6", "1h", 2), ("1..", "1ms", 1)])
def test_a_killed_shard_is_unfinished_until_it_is_resumed(project, seeds, limit, kept):
    shards = [shard(project, index, "--for", limit, seeds=seeds) for index in [1, 2, 3]]
    assert not gaps(project, *shards)
    journal = project.directory / "s2/campaign.jsonl"
    journal.write_text("".join(journal.read_text().splitlines(keepends=True)[:kept]))
    assert gaps(project, *shards).startswith("shard 2/3 is unfinished (")
    project.zabsim("merge", *shards, "--out", "all", "--require-complete", code=2)
    assert gaps(project, "all").startswith("shard 2/3 is ")
    project.zabsim("campaign", "--resume", "--out", "s2")
    assert not gaps(project, "all", "s2")
