# A Bft cluster. Every witness and client needs a copy of this file. It contains no secrets.
# Cluster id: fee8c32733b30ead1b9e1b60118bff4e746436dc0bee0d6a2ec8fa72499eb1b3
# Changing the name, the nonce, the limits or a witness key changes the id and makes a different cluster.
cluster: "bft"
nonce: "f32c3312fae6fa748f3ecd6f750f3248f907e282b8a3c96b1231aae157fbbbfe"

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
    key: "84f617b79ddff6ed3d49dbc0e2b3b20f42ac7b97d1e6b1bd566e8ee86460d10a"
    pin: "f39b42c03e0e02536dc5db8016df92e0ebec8b303c7d0969f0b85666b75b59b6"
    unix: "/run/bft/w0.sock"
  - address: https://127.0.0.1:7401
    key: "50e02186b10f81344db7d49c2a7a7d68215e6618006d1f36d5d42af6335ddd64"
    pin: "1063aef469789100a87ac6c21910e0e61000009c945f4ec89edaacb6b0e4cd3a"
    unix: "/run/bft/w1.sock"
  - address: https://127.0.0.1:7402
    key: "2e2dcd7aebbf0f2c49e6bce2bb7def3cd4bb86ec368919a0d0bce4d5f894c193"
    pin: "bad898f76f0e7620cbe79d10ee7d158a29f0dc629ac0a2e99b4cb7b16fffb718"
    unix: "/run/bft/w2.sock"
  - address: https://127.0.0.1:7403
    key: "35cb9754283d7fa6ee54e7fd4440376e7f2ef4389e0ab1e47cdac94ed3eed76c"
    pin: "bb147b28d275e159d15b2b1f85159e38e532c6851d21bb1a09921d24fd18aadd"
    unix: "/run/bft/w3.sock"

# The clients that may connect, with their public keys. `bft identity NAME` creates another one.
# You can add 'weight', a publisher's relative share under load (default 1), and the rate limits
# 'messagesPerSecond' and 'bytesPerSecond'.
clients:
  - name: "alice"
    key: "93e64e8729121ef0cbf4f280a0c35d90efdb413a9fad67915c5488aad815279e"
  - name: "bob"
    key: "e7253f78e107891e974247336d0e68ec7d0f17621a93d1efaec8affbbf1e8a7d"

# Who may publish to and read each topic. An entry is a topic name, or a prefix followed by *. An exact name
# wins, then the longest prefix. In a list, "*" means all clients. Witnesses keep everything unless an entry
# sets 'retainBytes' or 'retainAge' (such as 30d); 'retainHistoryAge' also expires the certificates.
topics:
  "*":
    publish: ["alice", "bob"]
    read: ["alice", "bob"]
