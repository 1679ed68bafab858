#!/usr/bin/env bash
# ./bft test: builds and runs the test projects. docs/design/testing.md describes them.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=scripts/test-report.sh
source "$root/scripts/test-report.sh"
cd "$root"

usage() {
  cat <<'EOF'
Usage: ./bft test [--quick | --ci | --long] [--filter EXPRESSION] [OPTIONS OF dotnet test]

Builds and runs the quick tests, which need only the SDK. The run ends with its ten slowest tests, and with a line that
counts the tests that passed, failed and were skipped.

  --quick              Run the quick tests. This is the default, unless there is a filter.
  --ci                 Run instead the slower tests that CI adds. Those that lack an outside program are skipped.
  --long               Run the tests of all tiers, with every campaign at its full size. This takes hours.
  --filter EXPRESSION  Run only the tests that match: a part of a name, or a filter of dotnet test.
                       Without a tier, it selects among the tests of --quick and --ci.
  --no-build           Test what was built before.
  -h, --help           Show this help.

Examples:
  ./bft test --filter W3_                      the tests of one protocol rule
  ./bft test --quick --filter Bft.Node.Tests   one project, without building the others
  ./bft test --long --filter FreezeTests       one class, including its long tests

The exit code is 0 only if at least one test ran and none failed. The logs are kept in TestResults/.
EOF
}

tier='' filter='' builds=true options=()
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) usage; exit 0 ;;
    --quick | --ci | --long)
      [[ -z $tier || --$tier == "$1" ]] || fail "Give only one of --quick, --ci and --long. --long includes the others."
      tier=${1#--} ;;
    --no-build) builds=false ;;
    --filter=*) filter=${1#*=} ;;
    --filter)
      [ $# -gt 1 ] || fail "--filter needs an expression. See ./bft test --help."
      filter=$2
      shift ;;
    *) options+=("$1") ;;
  esac
  shift
done
[ -n "$tier$filter" ] || tier=quick
case $tier in
  '') options+=(--filter "($filter)&Category!=Long") ;;
  quick) options+=(--filter "${filter:+($filter)&}Category!=CI&Category!=Long") ;;
  ci) options+=(--filter "${filter:+($filter)&}Category=CI&Category!=Long") ;;
  long) [ -z "$filter" ] || options+=(--filter "$filter") ;;
esac

results=$root/TestResults/${tier:-filtered}

may_match() { # PROJECT: whether the filter can select one of its tests
  local word namespace=${1%Tests}
  [[ $filter =~ ^[A-Za-z0-9_.]+$ ]] || return 0
  [[ $filter != Bft.*.* || ${filter,,} == "${namespace,,}"* ]] || return 1
  for word in ${filter//./ }; do
    grep -rqiF --include='*.cs' --exclude-dir=bin --exclude-dir=obj -- "$word" "tests/$1" || return 1
  done
}

# The simulator's tests come first, so that the run ends with short projects and no core is idle for long.
projects=()
for project in Bft.Sim.Tests $(basename -s .csproj tests/*/*.Tests.csproj | grep -vx Bft.Sim.Tests); do
  if may_match "$project"; then projects+=("$project"); fi
done

build_projects() {
  local project paths=''
  for project in "${projects[@]}"; do
    paths+="${paths:+, }\"tests/$project/$project.csproj\""
  done
  echo "{\"solution\": {\"path\": \"../../Bft.sln\", \"projects\": [$paths]}}" >"$results/tests.slnf"
  build "$results/tests.slnf"
}

# The quick tests find only the SDK and the basic commands of Linux, so they behave alike on every machine.
hide_outside_programs() {
  local name path
  mkdir -m 755 "$temporary/bin"
  path=$(sdk_root)/dotnet
  [ -x "$path" ] || path=$(type -P dotnet)
  ln -s "$path" "$temporary/bin/"
  for name in awk base64 basename bash cat chmod cmp cp cut date dd diff dirname echo env false find flock grep \
    head id install ln ls mkdir mkfifo mktemp mv nice nohup od printenv printf readlink rm rmdir sed seq setsid sh \
    sha256sum sleep sort stat tail tee test timeout touch tr true uname uniq wc xargs yes; do
    if path=$(type -P "$name"); then ln -s "$path" "$temporary/bin/"; fi
  done
  PATH=$temporary/bin
  unset CI
  export SSL_CERT_FILE=/dev/null SSL_CERT_DIR=/dev/null # Each process would parse the system's authorities.
}

run_project() { # NAME: prints the project's output in one piece when it ends.
  # The simulator runs for long in one process, so it keeps the runtime's default and optimizes early.
  [ "$1" != Bft.Sim.Tests ] || local -x DOTNET_TC_CallCountThreshold=1e
  # Some tests send signals that nohup makes all its children ignore. env resets them from coreutils 8.31 on.
  local reset_signals=(env '--default-signal=HUP,INT,QUIT')
  "${reset_signals[@]}" true 2>/dev/null || reset_signals=(env)
  "${reset_signals[@]}" dotnet test "tests/$1/bin/Release/net11.0/$1.dll" --nologo \
    --logger "trx;LogFileName=$results/$1.trx" "${options[@]}" >"$results/$1.log" 2>&1 && touch "$results/$1.ok"
  grep -vE '^(Test run for|Starting test execution|A total of|Results File:|No test matches|$)' "$results/$1.log" || true
}

run_unclaimed_projects() {
  local project
  for project in "${projects[@]}"; do
    if mkdir "$temporary/$project" 2>/dev/null; then run_project "$project"; fi
  done
}

# Two projects run at once, so that one uses the time in which the other waits. Long runs and measurements need the
# whole machine.
run_projects() {
  export TMPDIR=$temporary VSTEST_ARTIFACTS_DIRECTORY=$temporary BFT_TEST_LONG=0 DOTNET_CLI_UI_LANGUAGE=en
  [ "$tier" != long ] || BFT_TEST_LONG=1
  [ "$tier" != quick ] || hide_outside_programs
  if [ "$tier" != long ] && [ -z "${BFT_MEASURE:-}" ]; then
    # Many short processes share few cores, so they neither spin nor optimize code early. The numbers are hexadecimal.
    export DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0 DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=2000
    run_unclaimed_projects &
  fi
  run_unclaimed_projects
  wait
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

mkdir -p "$results"
exec 8<"$results"
if command -v flock >/dev/null && ! flock -n 8; then
  fail "Another test run is writing to ${results#"$root"/}. Wait for it, or end it."
fi
find "$results" -mindepth 1 -delete
group=''
# The tests get a temporary folder of their own, so that an interrupted run leaves no files behind. Its name is
# short because it becomes part of Unix socket paths, and some tests enter it as another user.
temporary=$(mktemp -d "${TMPDIR:-/tmp}/bft.XXXX")
chmod 755 "$temporary"
trap 'rm -rf "$temporary"' EXIT
trap 'stop 129' HUP
trap 'stop 130' INT
trap 'stop 143' TERM

if [[ $builds == true && ${#projects[@]} != 0 ]]; then
  progress "building …"
  (lock_builds && build_projects) || { echo "0 passed, 1 failed"; exit 1; }
fi

progress "running the tests …"
set -m # The tests and all that they start form one process group, which stop ends.
run_projects </dev/null 8<&- &
group=$!
set +m
wait "$group" || true # The summary counts each project that has not ended.
progress "the tests have ended"
if grep -qs '<UnitTestResult ' "$results"/*.trx; then
  print_slowest_and_failed
else
  say "bft: no test ran. Check the filter. Only --long has the tests of all tiers."
fi
summarize
