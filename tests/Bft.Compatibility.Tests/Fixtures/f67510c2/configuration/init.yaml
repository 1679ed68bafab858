# A Bft cluster. Every witness and client needs a copy of this file. It contains no secrets.
# Cluster id: 2d403ccef8593bd00fe01f574ff56fc215e16ceb15b5c08948488add1d4a19a6
# Changing the name, the nonce, the limits or a witness key changes the id and makes a different cluster.
cluster: "bft"
nonce: "b3fc8ab6d3530b9a22ab51d998e5a1dbae044b91ce71074c2da4154d059c338f"

# Size limits, in bytes. messageCountMax counts messages per batch, and windowSlots counts batches.
limits:
  batchBytesMax: 4194304
  messageBytesMax: 2097152
  messageCountMax: 65536
  tableBytesMax: 262144
  windowSlots: 256
  windowBytes: 33554432

# The witnesses, in index order from 0. 'key' is the Ed25519 public key that verifies a witness's signatures.
# 'pin' is the SHA-256 hash of its TLS public key. You can add 'nextPin', a second pin for a key rotation,
# and 'unix', the path of a Unix socket for processes on the witness's host.
witnesses:
  - address: https://127.0.0.1:7400
    key: "d5205e090794185657a9086e97ddfa0b119062c9d081240e366ac5c4b15696c4"
    pin: "5fe63379cbfdd2976525ad0122914d3febfab1b1928a7b3380a7c9a1ee0bf732"
    unix: "/run/bft/w0.sock"
  - address: https://127.0.0.1:7401
    key: "3cb87c30bfdc2f31c3b1a3cc36d4166b328f8568524696605a3e2c792181b32c"
    pin: "017a49c1e22f3f9ef71fe8a91de9c72feac3f75622b9ef2e6650516e71e3482c"
    unix: "/run/bft/w1.sock"
  - address: https://127.0.0.1:7402
    key: "2d70bc1f52afd61efe0a153d10ede44b23f319304f969c179b5e140ea1ad4885"
    pin: "fc8bfe4b028d647da66d147e8a16d9032bda215c9dab84a1e8e8c80fd7a55644"
    unix: "/run/bft/w2.sock"
  - address: https://127.0.0.1:7403
    key: "1ffdaa45005953124253b006725ad9608644afdd6ce68ec8912eedbe1bf824af"
    pin: "b0596723bf7b2e3070df455d3d8442901b969e83585740942a3b51dd1f6b4a69"
    unix: "/run/bft/w3.sock"

# Who manages which topics with `bft client`, `bft topic` and `bft group`, and with which keys.
organisations:
  - {name: "default", "topics": ["*"], admins: ["0b83b78689dfc955e93ed8763d4218532927687ddf3587b743d9ea6fbe340638"]}

# The clients that may connect, with their public keys. `bft identity NAME` creates another one.
# You can add 'weight', a publisher's relative share under load (default 1), and the rate limits
# 'messagesPerSecond' and 'bytesPerSecond'.
clients:
  - name: "alice"
    key: "52e53cea1094bbf6e877ad0111d3bb1032621738f7a2619260563cc4823a48a8"
  - name: "bob"
    key: "faaed44d420c32c4ee329e6ae9f5eee9be2ac8ec8d683c829ff02d07f79ae6a1"

# Who may publish to and read each topic. An entry is a topic name, or a prefix followed by *. An exact name
# wins, then the longest prefix. In a list, "*" means all clients. Witnesses keep everything unless an entry
# sets 'retainBytes' or 'retainAge' (such as 30d); 'retainHistoryAge' also expires the certificates.
topics:
  "*":
    publish: ["alice", "bob"]
    read: ["alice", "bob"]
