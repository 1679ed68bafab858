# A Bft cluster. Every party has this file; there is no secret in it.
# Name, nonce, witness keys and limits make the cluster id f810d35d5c50d9e1670d482d8c5668b02060e2996b7a784e7ed2bace7b28a46c:
# change one of them and it is another cluster.
cluster: "bft"
nonce: "8b32454057ebcf51e631c6045229a1f7cf409fd6bf9d81e9c17657be4bc708f1"

# Bytes, but for the counts. The same for all parties, so that no two judge a batch differently.
limits:
  batchBytesMax: 4194304
  messageBytesMax: 2097152
  messageCountMax: 65536
  tableBytesMax: 262144
  windowSlots: 256
  windowBytes: 33554432

# In the order of their index. key: Ed25519, signs acks. pin: SHA-256 of the TLS certificate's public key info; nextPin: of the one to come.
# unix: its socket, for parties on its host that may open it; plain text, guarded by the folder that it is in. The others use the address.
witnesses:
  - address: https://127.0.0.1:7400
    key: "baca6059ca350a3e7c3d4339d5ba7cb0f34e1ec6bf38b60be42a737fa3161d37"
    pin: "27990b0df7c629a1bcb5f896310f7880bf5202dbb92622b698cb61223ef30b0d"
    unix: "/run/bft/w0.sock"
  - address: https://127.0.0.1:7401
    key: "126b009939441d12ccf2ef1c69bfd042a27daf8ef511f1125f3039f9bd3a2011"
    pin: "640828cf13ce9ebff1e35732de47e3aed2ccb766d233cdf3777f2d999fb10f0a"
    unix: "/run/bft/w1.sock"
  - address: https://127.0.0.1:7402
    key: "d779623525dd8e148a455f9f2916ef29cd723fe630e6e4ec49a302f6af707820"
    pin: "dcbd3909fee9d9f6739f96fd5d0476cbbf00718f88733570971ee14d88fabce4"
    unix: "/run/bft/w2.sock"
  - address: https://127.0.0.1:7403
    key: "e3b8493e5bffc4ce361d2f2846df603b4f6ec77ee50fb5eb5a0f6c75c8bf0d74"
    pin: "1dbe710a33d8f1c3bf106180529d84abc5d2ca764b40c412e2be3ff82117db79"
    unix: "/run/bft/w3.sock"

# Who may connect; a party proves its key. weight (1 without it) is its share as a publisher beside others; messagesPerSecond and bytesPerSecond limit it.
clients:
  - name: "alice"
    key: "a4f3090df0e55a36aa8d5bb99e968bbd7ce9255a77aad717331adc4a207f70e3"
  - name: "bob"
    key: "8e6ec737e4b0658a6d058ad1b460f5771206aa51f4f8d78a31b51beb8ed6e312"

# Who may do what: a topic's name, or the beginning of names and *. The best fit counts; "*" in a list means all clients.
# retainBytes, retainAge and retainHistoryAge (s, m, h or d) limit what a witness keeps of the topic; without them it keeps all.
topics:
  "*":
    publish: ["alice", "bob"]
    read: ["alice", "bob"]
