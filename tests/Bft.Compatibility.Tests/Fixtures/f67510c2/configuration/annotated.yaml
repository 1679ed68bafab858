# An example that shows every setting; docs/reference/configuration.md is the reference. Every witness and client needs a
# copy of such a file, and it contains no secrets. The private keys for this example do not exist, so create your
# own cluster with `bft init`. `bft check FILE` validates a file.

# The name, nonce, limits and witness keys determine the cluster id. Changing any of them makes a different cluster.
cluster: "feed"
nonce: "771ab17a4c2b6b601399efc239cef3d8550c9126be823086182f40413fa77376"

# Size limits. These are the defaults. MB and GB are powers of 1000; MiB and GiB are powers of 1024.
limits:
  batchBytesMax: 4MiB
  messageBytesMax: 2MiB
  messageCountMax: 65536
  tableBytesMax: 256KiB         # bytes of a batch's chunk table
  windowSlots: 256              # uncertified batches per stream
  windowBytes: 32MiB            # total bytes of those batches

# The witnesses, in index order from 0. A cluster of 3f + 1 tolerates f faulty witnesses, so four tolerate one.
# Ideally, a different organisation runs each.
witnesses:
  - address: https://w0.a.example:7400
    key: "5767a1f6333d846458d7d5c20f1a099d20c2ad02c4a916177d9da2f075f18767"   # Ed25519 public key
    pin: "16c8455f641b8b5c35acc6632d36d1a1a803d420e6528249e9e3f935f5479f4e"   # SHA-256 of its TLS public key
    operator: "Acme Ltd"        # who runs it, for `bft verify` and the dashboard
    # unix: /run/bft/w0.sock    # a Unix socket, without TLS, for processes on the same host
    # nextPin: "…"              # a second accepted pin while the TLS key is being replaced
  - address: https://w1.b.example:7400
    key: "dea75182fece9af9ef99498a3eced1c8fe67ed6e32364bc0d55b3b87c7d96cde"
    pin: "639579d8adb8b2a560eaaa27934ef9460a5ef1451deb1e5ede5651c23d41ff07"
  - address: https://w2.c.example:7400
    key: "6cc1ed693fcaf5764a443736babedb577227fec8bb6d7569f58c292cabb13bc1"
    pin: "4a240c8df2a44f77d265e425b0293e0355926aea73d5739e12875e9f62083b2b"
  - address: https://w3.d.example:7400
    key: "68bcada7677a8b40011b03ad053cb3a50bc7a36f93585949b7c74a4890f243a9"
    pin: "b171eed10e1c210b6903efc26749dcc510a6d0922d63c036f091b2e607de36e5"

# Who manages which topics with `bft client`, `bft topic` and `bft group`. Leave this out to use this file alone.
organisations:
  - name: acme
    admins: ["d0a5a12955a9c913231cf76aa1c31d44113076d0102030551a290b97ab1d124d"]
    topics: ["acme/*"]          # no two organisations may overlap
    clientsMax: 10_000          # these two are the defaults
    topicsMax: 10_000
    weight: 4                   # for all its clients together, and so are the rates
    messagesPerSecond: 100_000
    bytesPerSecond: 50MB
    retainBytes: 10GB           # for all its topics together. Default: no limit
blocked: ["mallory@acme"]       # clients of the directory that this witness refuses

# Further clients that may connect, with their public keys. `bft identity NAME` creates another one.
clients:
  - name: "publisher"
    key: "e18a086660c91ef72bb88b8048649955d7ded6ed2edd2b9c5a89b4f5a301eac6"
    weight: 4                   # relative share when publishers compete; 1 to 1000, default 1
    messagesPerSecond: 50_000   # rate limits at each witness; excess messages wait. Default: no limit
    bytesPerSecond: 20MB
  - name: "reader"
    key: "cd198fb7a66c02d68639391e2fc2aab40eb95b2f410453b1760fc9ad85f5b1e6"
  - name: "auditor"
    key: "ad73cecbf8693090859d917794e50f4e4afac49450cc9492ae941814037c00d4"

# Who may publish to and read each topic. An entry is a topic name, or a prefix followed by *. An exact name wins,
# then the longest prefix. A topic without a matching entry is refused. In a list, "*" means all clients.
topics:
  "release/*":
    publish: ["publisher"]
    read: ["*"]
    retainBytes: 10GB           # per topic; the oldest messages are deleted first. Default: keep everything
    retainAge: 30d              # or 12h, 2 weeks, 1 year
    retainHistoryAge: 365d      # how long certificates are kept, even after their messages are deleted
  "audit":
    publish: ["publisher"]
    read: ["auditor"]

# The remaining settings apply to the witness that reads this file, and may differ between witnesses.

# How the witness divides its capacity between publishers.
sharing:
  by: bytes                     # measure shares in bytes (the default) or in messages
  messagesPerSecond: 1_000_000  # rate limits for all publishers together. Default: no limit
  bytesPerSecond: 200MB

# Connection limits. These are the defaults. A change takes effect when the witness restarts.
edge:
  connectionsMax: 512           # authenticated connections
  connectionsPerAddressMax: 480 # from one IPv4 address or IPv6 /64 network
  strangersMax: 128             # unauthenticated connections, in addition to connectionsMax
  # perKeyMax: 1024             # connections, and calls, per key; by default 448 connections, and at least 128 calls
  unreadBytesMax: 192MiB        # request bytes received but not yet processed
