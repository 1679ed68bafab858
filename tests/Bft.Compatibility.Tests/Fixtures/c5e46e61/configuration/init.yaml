# A Bft cluster. Every witness and client needs a copy of this file. It contains no secrets.
# Cluster id: 196ff375343079658abb269cf0a332a1e4f1f82ed8a9c83a41047c9d0430b9ae
# Changing the name, the nonce, the limits or a witness key changes the id and makes a different cluster.
cluster: "bft"
nonce: "ffc84ca05d4f6e927f0e70491ff93c893d4abd06f82d827bea321b2817178ea4"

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
    key: "870eb284330046af74a3fe0880ac23d323dc7ef887579fe8649547a6e530a38c"
    pin: "89ec3075d23ff60c60d39e4391d9e3659ce00bd094dfb18642c9ae43ec145dd1"
    unix: "/run/bft/w0.sock"
  - address: https://127.0.0.1:7401
    key: "b67f3c247e5f3063ed49adf9e83f777f9ac04162646821ddc34a506a3dd1d332"
    pin: "9244a8c16bf863f8f3b9b7df5086fda966693b4e0a5a84078367955a7098301f"
    unix: "/run/bft/w1.sock"
  - address: https://127.0.0.1:7402
    key: "2f9f95545f31a01d58f49bc7c6a12cf78b764b8c28721964e73be9ef27d22ebc"
    pin: "effeff432f44e789471d52673348b701dbd615c2105a486645e315d6c8b2b3e3"
    unix: "/run/bft/w2.sock"
  - address: https://127.0.0.1:7403
    key: "d17053931cd45beb7c22ca3864918880f58c22c6030380353545b2b950148af7"
    pin: "511a2a854259d4ca5298b3f6573226bc38dbd496134933d9ed8d875fa0958aba"
    unix: "/run/bft/w3.sock"

# Who manages which topics with `bft client`, `bft topic` and `bft group`, and with which keys.
organisations:
  - {name: "default", "topics": ["*"], admins: ["9ec185e659441c9b0bbbc288b86d7407802cb5133b6e77ced7deb505ca406214"]}

# The clients that may connect, with their public keys. `bft identity NAME` creates another one.
# You can add 'weight', a publisher's relative share under load (default 1), and the rate limits
# 'messagesPerSecond' and 'bytesPerSecond'.
clients:
  - name: "alice"
    key: "7b90b6c5a8e8b83f984d373ad264e327e48dd43d25cd3f18151ccb1c1a4337e8"
  - name: "bob"
    key: "b8a1825fc486ceb71ec0cb570ca6458c9a096ae80823472b7b4686d20fc2b8ce"

# Who may publish to and read each topic. An entry is a topic name, or a prefix followed by *. An exact name
# wins, then the longest prefix. In a list, "*" means all clients. Witnesses keep everything unless an entry
# sets 'retainBytes' or 'retainAge' (such as 30d); 'retainHistoryAge' also expires the certificates.
topics:
  "*":
    publish: ["alice", "bob"]
    read: ["alice", "bob"]
