# shellcheck shell=bash
# Installs the outside programs from Debian 12 and conda-forge, and puts them on the PATH. .ci/run sources this file.

missing=()
need() { # PROGRAM PACKAGE
  command -v "$1" >/dev/null || missing+=("$2")
}

install_missing() (
  as_root=(env DEBIAN_FRONTEND=noninteractive)
  [ "$(id -u)" = 0 ] || as_root=(sudo -n "${as_root[@]}")
  # Debian starts a package's service unless this script forbids it. The tests start their own servers.
  policy=/usr/sbin/policy-rc.d
  if [ ! -e "$policy" ]; then
    trap '"${as_root[@]}" rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' | "${as_root[@]}" install -m 755 /dev/stdin "$policy"
  fi
  "${as_root[@]}" apt-get update -qq
  "${as_root[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}"
)

PATH=$PATH:/usr/sbin # Debian puts nats-server there.
need strace strace
need cc build-essential
need nats-server nats-server
need python3 python3
need chromium chromium
need firefox-esr firefox-esr
need faketime faketime
need prometheus prometheus # It brings promtool.
need curl curl
need jq jq
need pgrep procps # It brings kill.
need openssl openssl
need mosquitto_pub mosquitto-clients
need mosquitto mosquitto
need nginx nginx-light
need amqp-publish amqp-tools
need javac default-jdk-headless
need go golang-go
need flake8 flake8
need shellcheck shellcheck
[ "${1:-}" != --long ] || need spin spin
/usr/bin/python3 -c 'import paho.mqtt' 2>/dev/null || missing+=(python3-paho-mqtt)
/usr/bin/python3 -c 'import pika' 2>/dev/null || missing+=(python3-pika)
/usr/bin/python3 -c 'import celery' 2>/dev/null || missing+=(python3-celery)
/usr/bin/python3 -c 'import nacl, yaml' 2>/dev/null || missing+=(python3-nacl python3-yaml)
[ -e /usr/share/java/amqp-client.jar ] || missing+=(librabbitmq-client-java)
[ -e /usr/share/gocode/src/github.com/rabbitmq/amqp091-go ] || missing+=(golang-github-rabbitmq-amqp091-go-dev)
[ -e /usr/share/gocode/src/go.uber.org/goleak ] || missing+=(golang-uber-goleak-dev) # The Go client's tests use it.
[ ${#missing[@]} = 0 ] || install_missing

# Debian lacks these programs, or has an old version. Their folder comes last on the PATH, so that it hides none of the
# system's programs.
conda=${XDG_CACHE_HOME:-$HOME/.cache}/bft/conda-forge
PATH=$PATH:$conda/bin
missing=()
need node nodejs=26
need helm kubernetes-helm
need kube-apiserver kubernetes-server
need kube-controller-manager kubernetes-server
need kubectl kubernetes-client
need etcd etcd
need docker-compose docker-compose
need minio minio-server
need actionlint actionlint
# The system may have an older RabbitMQ, so the command proves nothing. The tests take the newest one on the PATH.
compgen -G "$conda/conda-meta/rabbitmq-server-4.2.*.json" >/dev/null || missing+=(rabbitmq-server=4.2)
[ "${1:-}" != --long ] || need weed seaweedfs
if [ ${#missing[@]} != 0 ]; then
  if ! command -v micromamba >/dev/null; then
    echo "The tests need these packages from conda-forge: ${missing[*]}" >&2
    echo "Install micromamba, and run this again. For all but RabbitMQ, a program on the PATH will also do." >&2
    exit 1
  fi
  # `create` would remove what an earlier run has installed.
  if [ -d "$conda/conda-meta" ]; then action=install; else action=create; fi
  micromamba "$action" -y -q -p "$conda" --override-channels -c conda-forge "${missing[@]}"
fi
