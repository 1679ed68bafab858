#!/usr/bin/env bash
# Runs the messaging patterns that amqp-tools can express against the broker at the given address, and prints the name
# of each that passes. The commands cannot declare an exchange, give a queue arguments or ask for confirms, and they
# show only a delivery's body. So there is no quorum queue, no direct reply-to and no check of a header here.
set -euo pipefail
shopt -s inherit_errexit
address=$1
prefix=tools-$$-$RANDOM
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

# The timeout also ends the consumers that a failed pattern leaves in the background.
amqp() { timeout 60 "amqp-$1" --url "$address" "${@:2}"; }

expect() { # EXPECTED ACTUAL
  [ "$1" = "$2" ] || { echo "Expected '$1', but got '$2'." >&2; exit 1; }
}

expect_empty() { # QUEUE: amqp-get ends with 2 when it finds no message.
  local status=0
  amqp get --queue "$1" || status=$?
  expect 2 "$status"
}

hello_world() {
  local queue=$prefix-hello
  expect "$queue" "$(amqp declare-queue --queue "$queue")"
  amqp publish --routing-key "$queue" --body hello
  expect hello "$(amqp consume --queue "$queue" --count 1 cat)"
  expect 0 "$(amqp delete-queue --queue "$queue")"
}

work_queue() {
  local queue=$prefix-work
  amqp declare-queue --queue "$queue" --durable >/dev/null
  printf '%s\n' a b c d | amqp publish --routing-key "$queue" --persistent --line-buffered
  # The first worker holds its job until it may go on, and then kills its amqp-consume before that can ack.
  mkfifo "$folder/held" "$folder/die"
  # shellcheck disable=SC2016 # The worker's shell expands these.
  amqp consume --queue "$queue" --prefetch-count 1 -- \
    sh -c 'cat >"$0/held"; timeout 60 cat "$0/die"; kill -KILL $PPID' "$folder" &>/dev/null &
  expect a "$(timeout 60 cat "$folder/held")"
  expect $'b\nc\nd' "$(amqp consume --queue "$queue" --prefetch-count 1 --count 3 cat)"
  : >"$folder/die"
  expect a "$(amqp consume --queue "$queue" --prefetch-count 1 --count 1 cat)"
  expect_empty "$queue"
  amqp delete-queue --queue "$queue" >/dev/null
}

# Starts a consumer that writes the bodies to a file until one is "end", and waits until its binding exists.
subscribe() { # EXCHANGE BINDING MATCHING_KEY FILE
  : >"$4"
  # shellcheck disable=SC2016 # The consumer's shell expands these.
  amqp consume --exchange "$1" --routing-key "$2" -- \
    sh -c 'body=$(cat); echo "$body"; [ "$body" != end ] || kill $PPID' >"$4" 2>/dev/null &
  until [ -s "$4" ]; do
    kill -0 $!
    amqp publish --exchange "$1" --routing-key "$3" --body probe
    sleep 0.05
  done
}

route() { # EXCHANGE KEYS, and then BINDING BODIES for each subscriber. Each key is published as its own body.
  local exchange=$1 keys=$2 key index subscribers=("${@:3}") consumers=()
  # All bindings match the first key, which therefore also carries the probes and the end.
  local common=$prefix.${keys%% *}
  for ((index = 0; index < ${#subscribers[@]}; index += 2)); do
    subscribe "$exchange" "$prefix.${subscribers[index]}" "$common" "$folder/$index"
    consumers+=($!)
  done
  for key in $keys; do amqp publish --exchange "$exchange" --routing-key "$prefix.$key" --body "$key"; done
  amqp publish --exchange "$exchange" --routing-key "$common" --body end
  wait "${consumers[@]}" || true
  for ((index = 0; index < ${#subscribers[@]}; index += 2)); do
    expect "${subscribers[index + 1]} end" "$(grep -vx probe "$folder/$index" | xargs)"
  done
}

publish_subscribe() { route amq.fanout 'a b' one 'a b' another 'a b'; }

routing() { route amq.direct 'paid lost sent' paid paid paid paid; }

topics() {
  route amq.topic 'eu.paid eu us.paid us.sent eu.paid.late' '*.paid' 'eu.paid us.paid' 'eu.#' 'eu.paid eu eu.paid.late'
}

# The server cannot read reply-to, so it knows the callback queue beforehand.
rpc() {
  local queue=$prefix-rpc callback
  amqp declare-queue --queue "$queue" >/dev/null
  callback=$(amqp declare-queue --queue '')
  amqp publish --routing-key "$queue" --reply-to "$callback" --body one
  amqp consume --queue "$queue" --count 1 tr '[:lower:]' '[:upper:]' | amqp publish --routing-key "$callback"
  expect ONE "$(amqp consume --queue "$callback" --count 1 cat)"
  amqp delete-queue --queue "$queue" >/dev/null
  amqp delete-queue --queue "$callback" >/dev/null
}

for pattern in hello_world work_queue publish_subscribe routing topics rpc; do
  "$pattern"
  echo "$pattern"
done
