# Turns on the options that the default and the trial values leave off.
image: {repository: example.test/bft, tag: "7", pullSecrets: [registry]}
witnesses:
  - {keySecret: first, nodePort: 30400, serviceAnnotations: {example.test/address: first}}
  - {keySecret: second}
cluster: {size: 7}
dataLost: true
listenAddress: "::"
persistence: {storageClass: fast, accessMode: ReadWriteOncePod}
service:
  type: LoadBalancer
  port: 443
  annotations: {example.test/address: any}
  loadBalancerSourceRanges: [192.0.2.0/24]
extraArgs: [--scrub=32]
extraEnv: [{name: OTEL_TRACES_SAMPLER, value: always_off}]
tiering:
  enabled: true
  bucket: history
  prefix: audit/
  endpoint: https://store.example.test
  pathStyle: false
  localBytes: 10GiB
  credentialsSecret: store
  caConfigMap: store-ca
gateway:
  enabled: true
  topics: [rates, "a: b"]
  allowOrigins: ["https://app.example.test"]
  vhosts: [{name: /, topic: jobs}, {name: trade, topic: orders, shared: true}]
  tlsSecret: gateway-tls
  usersSecret: gateway-users
  service: {type: NodePort, annotations: {example.test/address: gateway}}
  extraArgs: [--no-publisher-property]
  extraEnv: [{name: OTEL_TRACES_SAMPLER, value: always_off}]
orderer:
  enabled: true
  keySecret: orderer-key
  persistence: {accessMode: ReadWriteOncePod}
  extraArgs: [--pause=200ms]
  extraEnv: [{name: OTEL_TRACES_SAMPLER, value: always_off}]
serviceMonitor: {enabled: true, labels: {release: prometheus}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
podAnnotations: {example.test/team: audit}
nodeSelector: {example.test/disk: ssd}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: system-cluster-critical
