# A Bft cluster. Every witness and client needs a copy of this file. It contains no secrets.
# Cluster id: 288b357aadd3ffba45207566854b962c771feb741ae5a253759fe299102411bb
# Changing the name, the nonce, the limits or a witness key changes the id and makes a different cluster.
cluster: "fixture"
nonce: "450283f4233d9ae27c9a41bbe936870f35264a9cec1f89e87cd66d014137d5e4"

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
    key: "6536ffa273016b233c6deb1aa638fc0916ad936b02f9bb22a7b2b3c930d1ee1c"
    pin: "f6a8707faf9cba61cf92bcff504cda836124297869055af13996323468a4ac00"
  - address: https://127.0.0.1:7401
    key: "9a4f196e5cca62b9a51b3f50226471a0b9b389e66093981567c68b954b1d2353"
    pin: "d1e5f2880427dbaa1936d9f85edb876a84e1e9a7bd21f5d40aa19616b6160f00"
  - address: https://127.0.0.1:7402
    key: "748bef418206c6d7b1d3b2a528fd70fe5c162f49ad0ad1f60eba4729539fc1c9"
    pin: "36f6b729a747a2ad32a1072505c1ea350392906aaa7ab135b5f3e385985a730e"
  - address: https://127.0.0.1:7403
    key: "542fa141e43c6204890033b59eed54ce36c6b8d70a63588d0e11ba8914842cf2"
    pin: "efe8c0edc8994f0aeaffe850cd293bb1d3448f1b43730bb432cfdc93a45efb91"

# The clients that may connect, with their public keys. `bft identity NAME` creates another one.
# You can add 'weight', a publisher's relative share under load (default 1), and the rate limits
# 'messagesPerSecond' and 'bytesPerSecond'.
clients:
  - name: "client"
    key: "42a38e578f7724b3b3b2b8bc312ccb216e48c2abec48264afef805cc27fecf67"
  - name: "faulty"
    key: "0159aed67cebd994b3544a3a66d9ed1661abc3a6991da05cfb79ec650846c7b4"

# Who may publish to and read each topic. An entry is a topic name, or a prefix followed by *. An exact name
# wins, then the longest prefix. In a list, "*" means all clients. Witnesses keep everything unless an entry
# sets 'retainBytes' or 'retainAge' (such as 30d); 'retainHistoryAge' also expires the certificates.
topics:
  "*":
    publish: ["client", "faulty"]
    read: ["client", "faulty"]
