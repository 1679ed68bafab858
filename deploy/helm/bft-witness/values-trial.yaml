# A whole cluster of four witnesses and a gateway in one release, small enough for a single node.
# Every witness pod can read all four keys, so this cluster is only for trying Bft out.
witnesses:
  - keySecret: bft-witness-0
  - keySecret: bft-witness-1
  - keySecret: bft-witness-2
  - keySecret: bft-witness-3

persistence:
  size: 2Gi

resources:
  requests: {cpu: 100m, memory: 256Mi}
  limits: {memory: 1Gi}

antiAffinity:
  mode: preferred

log:
  format: text

gateway:
  enabled: true
  topics: [rates]
  root: misc
  vhosts: [{name: /, topic: amqp}]
  # The user that `kubectl port-forward` connects as depends on the node's runtime.
  allowAnyLocalUser: true
  persistence:
    size: 1Gi
  resources:
    requests: {cpu: 100m, memory: 256Mi}
