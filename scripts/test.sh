#!/usr/bin/env bash
# ./bft test: builds the solution and runs the test projects. docs/testing.md describes them.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$root"

usage() {
  cat <<'EOF'
Usage: ./bft test [--long] [--filter EXPRESSION] [OPTIONS OF dotnet test]

Builds everything and runs the tests. The last line counts the tests that passed, failed and were skipped.

  --long               Also run the long tests, and run every campaign at its full size.
  --filter EXPRESSION  Run only the tests that match: a part of a name, or a filter of dotnet test.
  -h, --help           Show this help.

Examples:
  ./bft test --filter W3_                    the tests of one protocol rule
  ./bft test --filter Bft.Storage.Tests      one project
  ./bft test --long --filter FreezeTests     one class, including its long tests

The exit code is 0 only if at least one test ran and none failed. The logs are kept in TestResults/.
EOF
}

long=0 filter='' options=()
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) usage; exit 0 ;;
    --long) long=1 ;;
    --filter=*) filter=${1#*=} ;;
    --filter)
      [ $# -gt 1 ] || fail "--filter needs an expression. See ./bft test --help."
      filter=$2
      shift ;;
    *) options+=("$1") ;;
  esac
  shift
done
[ "$long" = 1 ] || filter="${filter:+($filter)&}Category!=Long"
[ -z "$filter" ] || options+=(--filter "$filter")

results=$root/TestResults

list_projects() { basename -s .csproj tests/*/*.Tests.csproj; }

# These projects do not depend on the clock.
deterministic='^Bft\.(Configuration|Crypto|Protocol|Sim|Storage|Style)\.Tests$'

run_project() { # NAME [NICENESS]: prints the project's output in one piece when it ends.
  # Some tests send signals that nohup makes all its children ignore. env resets them from coreutils 8.31 on.
  local reset_signals=(env '--default-signal=HUP,INT,QUIT')
  "${reset_signals[@]}" true 2>/dev/null || reset_signals=(env)
  nice -n "${2:-0}" "${reset_signals[@]}" dotnet test "tests/$1/bin/Release/net10.0/$1.dll" --nologo \
    --logger "trx;LogFileName=$results/$1.trx" "${options[@]}" >"$results/$1.log" 2>&1 || touch "$results/$1.failed"
  grep -vE '^(Test run for|Starting test execution|A total of|Results File:|No test matches|$)' "$results/$1.log" || true
}

# Projects with real clusters run one after another, because several would starve each other on a small machine. The
# deterministic ones use the time in which those wait, except in long runs and measurements.
run_projects() {
  local project
  for project in $(list_projects | grep -E "$deterministic"); do run_project "$project" 19; done &
  if [ "$long" = 1 ] || [ -n "${BFT_MEASURE:-}" ]; then wait; fi
  for project in $(list_projects | grep -vE "$deterministic"); do run_project "$project"; done
  wait
}

count() { # NAME COUNTER: reads one of the totals in the project's result file.
  local number
  number=$(sed -n "s/.*<Counters.* $2=\"\([0-9]*\)\".*/\1/p" "$results/$1.trx" 2>/dev/null) || true
  echo "${number:-0}"
}

summarize() { # Prints the last line. Succeeds if tests ran and none failed.
  local project passed=0 failed=0 skipped=0 failures
  for project in $(list_projects); do
    failures=$(count "$project" failed)
    if [ -e "$results/$project.failed" ] && [ "$failures" = 0 ]; then
      echo "$project did not run to its end, which counts as one failure. See TestResults/$project.log."
      failures=1
    fi
    passed=$((passed + $(count "$project" passed)))
    failed=$((failed + failures))
    skipped=$((skipped + $(count "$project" total) - $(count "$project" executed)))
  done
  if [ "$skipped" = 0 ]; then
    echo "$passed passed, $failed failed"
  else
    echo "Skipped tests, by reason:"
    sed -n '/outcome="NotExecuted"/,/<\/UnitTestResult>/s/.*<Message>\([^<]*\).*/\1/p' "$results"/*.trx | sort | uniq -c
    echo "$passed passed, $failed failed, $skipped skipped"
  fi
  [ "$passed" -gt 0 ] && [ "$failed" = 0 ]
}

stop() { # EXIT_CODE: SIGKILL also ends the witnesses that a test has frozen.
  trap '' INT TERM HUP
  if [ -n "$group" ]; then
    { kill -KILL -- "-$group" && wait "$group"; } 2>/dev/null || true
  fi
  say "bft: the test run was interrupted."
  summarize || true
  exit "$1"
}

rm -rf "$results"
mkdir "$results"
group=''
# The tests get a temporary folder of their own, so that an interrupted run leaves no files behind. Its name is
# short because it becomes part of Unix socket paths, and some tests enter it as another user.
temporary=$(mktemp -d "${TMPDIR:-/tmp}/bft.XXXX")
chmod 755 "$temporary"
trap 'rm -rf "$temporary"' EXIT
trap 'stop 129' HUP
trap 'stop 130' INT
trap 'stop 143' TERM

say "bft: building …"
# The second build has the planted bugs that the simulator must find. The first has just analyzed the same sources.
(build Bft.sln && RunAnalyzers=false build sim/Bft.Sim/Bft.Sim.csproj Planted) || { summarize; exit 1; }

say "bft: running the tests …"
set -m # The tests and all that they start form one process group, which stop ends.
TMPDIR=$temporary BFT_TEST_LONG=$long DOTNET_CLI_UI_LANGUAGE=en run_projects </dev/null &
group=$!
set +m
wait "$group"
if ! grep -qs '<UnitTestResult ' "$results"/*.trx; then
  say "bft: no test ran. Check the filter; long tests run only with --long."
fi
summarize
