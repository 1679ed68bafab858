#!/usr/bin/env bash
# ./bft test
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

export DOTNET_CLI_UI_LANGUAGE=en # what `dotnet test` says is read below

# Tests of whole processes against the clock: on a crowded machine one of them may find a deadline too short. They alone get a second run, and it is said.
# What is deterministic (protocol, storage, simulator, codecs …) gets none.
timed_tests='^Bft\.(Grpc|Node|Client|Cli|Cluster|Bench)\.Tests$'

# Some tests send signals. Those that nohup, or a shell's &, ignores are ignored by all that is started from there, unless env (coreutils 8.31) resets them.
dotnet_test() {
  local signals=(env --default-signal=HUP,INT,QUIT)
  "${signals[@]}" true 2>/dev/null || signals=()
  "${signals[@]}" dotnet test "$@"
}

run_tests() { # [-p:UpstreamPackages=true] [--filter EXPRESSION]: passed on to dotnet test
  local log again status=0
  log=$(mktemp) again=$(mktemp)
  trap 'rm -f "$log" "$again"' RETURN
  cd "$root"
  build src/Bft.Cli/Bft.Cli.csproj # the tests that run whole processes use it
  build sim/Bft.Sim/Bft.Sim.csproj Planted # the gate of planted bugs starts it
  dotnet_test Bft.sln -c Release -m:1 --nologo "$@" 2>&1 | tee "$log" || status=$?
  if [ "$status" != 0 ] && ! grep -q -i 'test run.* aborted\|: error ' "$log"; then
    run_again "$log" "$again" && status=0
  fi
  # One line per project: "Passed!  - Failed: 0, Passed: 12, Skipped: 1, Total: 13, …"; of the second run one per project: "Bft.Cli.Tests 1".
  awk 'FILENAME == ARGV[1] { again += $2; next }
       /^(Passed|Failed|Skipped)! +- Failed:/ {
         gsub(/,/, ""); for (i = 1; i < NF; i++) { if ($i == "Failed:") f += $(i + 1); if ($i == "Passed:") p += $(i + 1); if ($i == "Skipped:") s += $(i + 1) } }
       END { if (s) printf "%d skipped; the lines above say why\n", s
             if (again) printf "%d of these passed only when run again\n", again
             printf "%d passed, %d failed\n", p + again, f - again; exit (p == 0) }' "$again" "$log" || status=1
  return "$status"
}

run_again() { # LOG PASSED: runs the timed tests that failed once more; writes the projects that then pass, with how many had failed; is all well now?
  local project names all=0
  while read -r project; do
    names=$(sed -n "s/^  Failed \($project\.[A-Za-z0-9_.+]*\).*/FullyQualifiedName=\1/p" "$1" | sort -u)
    if [[ $project =~ $timed_tests ]] && [ "$(wc -l <<<"$names")" -le 3 ]; then
      say "bft: running again: $names"
      if dotnet_test "tests/$project" -c Release --no-build --nologo --filter "$(paste -sd '|' <<<"$names")" >&2; then
        echo "$project $(grep -c "^  Failed $project\." "$1")" >>"$2"
        continue
      fi
    fi
    all=1
  done < <(sed -n 's/^  Failed \(Bft\.[A-Za-z]*\.Tests\)\..*/\1/p' "$1" | sort -u)
  return "$all"
}

run_tests "$@"
