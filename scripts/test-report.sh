# shellcheck shell=bash disable=SC2154
# Sums up a test run. test.sh sources this file, and sets $results and $projects.

count() { # NAME COUNTER: reads one of the totals in the project's result file.
  local number
  number=$(sed -n "s/.*<Counters.* $2=\"\([0-9]*\)\".*/\1/p" "$results/$1.trx" 2>/dev/null) || true
  echo "${number:-0}"
}

list_results() { # Prints the seconds, the outcome and the name of each test.
  cat "$results"/*.trx 2>/dev/null |
    sed -nE 's/.*<UnitTestResult .*testName="([^"]*)".* duration="([^"]*)".* outcome="([^"]*)".*/\2 \3 \1/p' |
    sed 's/&quot;/"/g; s/&lt;/</g; s/&gt;/>/g; s/&amp;/\&/g' |
    LC_ALL=C awk '{ split($1, time, ":"); $1 = sprintf("%.1f", time[1] * 3600 + time[2] * 60 + time[3]); print }'
}

print_slowest_and_failed() {
  echo "The slowest tests:"
  list_results | LC_ALL=C sort -rn | awk 'NR <= 10 { printf "%8s s", $1; $1 = $2 = ""; print }'
  list_results | awk '$2 == "Failed" { if (!count++) print "Failed tests:"; $1 = $2 = ""; print }'
}

summarize() { # Prints the last line. Succeeds if tests ran and none failed.
  local project passed=0 failed=0 skipped=0 failures
  for project in "${projects[@]}"; do
    failures=$(count "$project" failed)
    if [ ! -e "$results/$project.log" ]; then
      echo "$project did not start, which counts as one failure."
      failures=1
    elif [ ! -e "$results/$project.ok" ] && [ "$failures" = 0 ]; then
      echo "$project did not run to its end, which counts as one failure. See ${results#"$root"/}/$project.log."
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
