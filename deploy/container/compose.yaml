# A trial cluster of four witnesses and their orderers, with a gateway and a dashboard. docs/kubernetes.md explains it.
# One volume holds all keys, so this cluster is only for trying Bft out.
name: bft-trial

x-bft: &bft
  image: bft-trial
  pull_policy: never
  # The dashboard, and a gateway without passwords, listen only on loopback, which a published port cannot reach.
  # So all services share the host's network, and every one of them binds to 127.0.0.1.
  # They run as the image's user and not as you, so those two must admit every user of the machine.
  network_mode: host
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  volumes: ["state:/var/lib/bft"]
  environment:
    BFT_CLUSTER: /var/lib/bft/cluster/cluster.yaml

x-server: &server
  <<: *bft
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on:
    init: {condition: service_completed_successfully}

services:
  # This service builds the image for all of them, and creates the keys at the first start.
  init:
    <<: *bft
    pull_policy: build
    build:
      context: ../..
      dockerfile: deploy/container/Dockerfile
    entrypoint: [sh, -c]
    command:
      - >-
        test -e "$$BFT_CLUSTER" ||
        bft init --out /var/lib/bft/cluster --name trial --host 127.0.0.1 --port ${BFT_WITNESS_PORT:-7400}
        --client client --client gateway --client dashboard
        --client orderer0 --client orderer1 --client orderer2 --client orderer3

  witness-0:
    <<: *server
    command: [node, --index, "0", --reload-on-change]

  witness-1:
    <<: *server
    command: [node, --index, "1", --reload-on-change]

  witness-2:
    <<: *server
    command: [node, --index, "2", --reload-on-change]

  witness-3:
    <<: *server
    command: [node, --index, "3", --reload-on-change]

  orderer-0:
    <<: *server
    command: [order, run, --identity=orderer0]

  orderer-1:
    <<: *server
    command: [order, run, --identity=orderer1]

  orderer-2:
    <<: *server
    command: [order, run, --identity=orderer2]

  orderer-3:
    <<: *server
    command: [order, run, --identity=orderer3]

  gateway:
    <<: *server
    command:
      - gateway
      - --identity=gateway
      - --topic=rates
      - --root=misc
      - --mqtt=127.0.0.1:${BFT_MQTT_PORT:-1883}
      - --http=127.0.0.1:${BFT_HTTP_PORT:-8080}
      - --amqp=127.0.0.1:${BFT_AMQP_PORT:-5672}
      - --vhost=/=amqp
      - --allow-any-local-user

  dashboard:
    <<: *server
    command: [dashboard, --identity=dashboard, --allow-any-local-user, "--port=${BFT_DASHBOARD_PORT:-7480}"]

volumes:
  state:
