# An example with every setting. Each party of a cluster has such a file; there is no secret in it. `bft init` writes one with keys of your own;
# whose private halves these here were, nobody knows any more. docs/operations.md says more about each part.

# Name, nonce, witness keys and limits make the cluster id, which every signature names: change one of them and it is another cluster.
cluster: "feed"
nonce: "771ab17a4c2b6b601399efc239cef3d8550c9126be823086182f40413fa77376"

# Part of the cluster id, so that no two parties judge a batch differently. These are the defaults. Bytes, but for the counts.
limits:
  batchBytesMax: 4194304
  messageBytesMax: 2097152
  messageCountMax: 65536
  tableBytesMax: 262144         # of a batch: where its chunks begin, and their hashes
  windowSlots: 256              # batches of a stream that may be uncertified at a time
  windowBytes: 33554432         # and their bytes

# 3f + 1, at best run by different organisations; of four one may fail in any way. In the order of their index.
witnesses:
  - address: https://w0.a.example:7400
    key: "5767a1f6333d846458d7d5c20f1a099d20c2ad02c4a916177d9da2f075f18767"   # Ed25519; signs its acknowledgements
    pin: "16c8455f641b8b5c35acc6632d36d1a1a803d420e6528249e9e3f935f5479f4e"   # SHA-256 of its TLS certificate's public key info; names in certificates count for nothing
    # unix: /run/bft/w0.sock    # its socket, for parties on its host; plain text, guarded by its folder
    # nextPin: "…"              # of the TLS key that will replace it: both are good meanwhile
  - address: https://w1.b.example:7400
    key: "dea75182fece9af9ef99498a3eced1c8fe67ed6e32364bc0d55b3b87c7d96cde"
    pin: "639579d8adb8b2a560eaaa27934ef9460a5ef1451deb1e5ede5651c23d41ff07"
  - address: https://w2.c.example:7400
    key: "6cc1ed693fcaf5764a443736babedb577227fec8bb6d7569f58c292cabb13bc1"
    pin: "4a240c8df2a44f77d265e425b0293e0355926aea73d5739e12875e9f62083b2b"
  - address: https://w3.d.example:7400
    key: "68bcada7677a8b40011b03ad053cb3a50bc7a36f93585949b7c74a4890f243a9"
    pin: "b171eed10e1c210b6903efc26749dcc510a6d0922d63c036f091b2e607de36e5"

# Who may connect. A party proves its key; the name is what topics call it.
clients:
  - name: "publisher"
    key: "e18a086660c91ef72bb88b8048649955d7ded6ed2edd2b9c5a89b4f5a301eac6"
    weight: 4                   # its share as a publisher where there is not enough for all; 1 to 1,000, 1 by default
    messagesPerSecond: 50000    # the most that each witness takes of it; what is above waits. No limit by default
    bytesPerSecond: 20000000
  - name: "reader"
    key: "cd198fb7a66c02d68639391e2fc2aab40eb95b2f410453b1760fc9ad85f5b1e6"
  - name: "auditor"
    key: "ad73cecbf8693090859d917794e50f4e4afac49450cc9492ae941814037c00d4"

# Who may do what: a topic's name, or the beginning of names and *. The best fit counts; "*" in a list means all clients. What stands nowhere is refused.
topics:
  "release/*":
    publish: ["publisher"]
    read: ["*"]
    retainBytes: 10000000000    # the oldest bodies go first; all are kept by default
    retainAge: 30d              # s, m, h or d
    retainHistoryAge: 365d      # statements and certificates, also of bodies that are gone
  "audit":
    publish: ["publisher"]
    read: ["auditor"]

# The rest is each witness's own choice, and may differ between them.

# How publishers share it.
sharing:
  by: bytes                     # and 4 KiB for each batch, which is the default; or messages
  messagesPerSecond: 1000000    # the most that it takes of all together. No limit by default
  bytesPerSecond: 200000000

# Who may connect to it. These are the defaults.
edge:
  connectionsMax: 512           # with a proven key
  connectionsPerAddressMax: 384 # IPv6: of one /64
  strangersMax: 128             # beside these, with no key proven yet
  perKeyMax: 128                # connections, and calls (each publisher and subscription is one), of one key
  unreadBytesMax: 201326592     # of requests that nobody has taken yet
