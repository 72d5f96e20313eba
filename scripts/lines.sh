#!/bin/sh
# Print the Python source lines added and removed since the merge base with main, per package.
cd "$(dirname "$0")/.." || exit
main=$(git merge-base HEAD origin/main 2>/dev/null || git merge-base HEAD main 2>/dev/null) || exit 0
git diff --numstat --no-renames "$main" -- 'protocol/*.py' 'ledger/*.py' 'geo/*.py' 'node/*.py' |
    awk '{
        split($3, part, "/")
        room = part[1] == "node" && part[3] ? part[1] "/" part[2] : part[1]
        if (part[2] == "features") room = room "/" part[3]
        came[room] += $1; went[room] += $2; all_came += $1; all_went += $2
    }
    END {
        for (room in came) printf "%-24s %+6d %+6d\n", room, came[room], -went[room] | "sort"
        close("sort")
        printf "%-24s %+6d %+6d lines beside main\n", "source", all_came, -all_went
    }'
