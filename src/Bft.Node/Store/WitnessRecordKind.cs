namespace Bft.Node;

/// <summary>Kinds of records in a witness's journal. Numbers are the disk's.</summary>
internal enum WitnessRecordKind : byte
{
    /// <summary>Head: cluster id, witness index. The first record of every journal, and the only one of its kind.</summary>
    Identity = 1,

    /// <summary>Head: the run; in a checkpoint, of one that is over, its last mark too.</summary>
    Run = 2,

    /// <summary>Head: flags, base, signature, statement. Body: signature, statement; to be read again one at a time. A <see cref="Body"/> follows.</summary>
    Batch = 3,

    /// <summary>Head: empty. Body: the batch's.</summary>
    Body = 4,

    /// <summary>Head and body: the certificate.</summary>
    Certificate = 5,

    /// <summary>Head: the evidence.</summary>
    Evidence = 6,

    /// <summary>Head: publisher key, incarnation, topic (W11).</summary>
    Retired = 7,

    /// <summary>Head: stream id (W11).</summary>
    Forgotten = 8,

    /// <summary>Head: an ack bundle of a peer's.</summary>
    PeerRoot = 9,

    /// <summary>Head: run, counter of an incarnation (W9).</summary>
    LostMemory = 10,

    /// <summary>Head: stream id, floor, first kept slot (S2).</summary>
    Floor = 32,

    /// <summary>Head: the steady clock. Certificates behind it were stored then (S2).</summary>
    Clock = 33,

    /// <summary>Head: empty. Body: statement, body or certificate that was moved here; the next checkpoint says whose it is (S2).</summary>
    Moved = 34,

    /// <summary>Head: cluster id, witness index, steady clock. The first record of a checkpoint; the rest of it follows in the same commit (S2).</summary>
    Checkpoint = 35,

    /// <summary>Head: a stream, its floor, tip, and where the places of all that is stored of it are found.</summary>
    Stream = 36,

    /// <summary>Head: place, and what a <see cref="Batch"/> has: a batch above its stream's tip.</summary>
    Placed = 37,

    /// <summary>Head: the live incarnations of a publisher in a topic, and those retired (W11).</summary>
    Incarnations = 38,

    /// <summary>Head: stream, floor. Bodies below it were never here, or are not kept (S3).</summary>
    Skip = 39,

    /// <summary>Head: what a <see cref="Batch"/> has. Body: signature, statement. No body of a batch follows (S3).</summary>
    Skipped = 40,

    /// <summary>Head: stream, certificate. Body: the certificate. Nothing of the stream is kept up to its batch (S3).</summary>
    Jump = 41,

    /// <summary>Head: empty. Body: rows of an index. This checkpoint and later ones name it (S2).</summary>
    Page = 42,

    /// <summary>Head: stream id, sequence, whether a <see cref="Body"/> follows. Body: signature, statement. A stored slot that was damaged lies here now.</summary>
    MendedSlot = 43,

    /// <summary>Head: the first slot that it is to cover, certificate. Body: the certificate. It stands for a damaged one.</summary>
    MendedCertificate = 44,

    /// <summary>Head: the chain of committee changes (E1).</summary>
    Chain = 45,

    /// <summary>Head: a vote of this witness, or a quorum of approvals (E2, E3).</summary>
    Votes = 46,

    /// <summary>Head: the epoch for which the witness has taken over (E6).</summary>
    TakenOver = 47,

    /// <summary>Head: stream id, sequence and digest of a recorded batch that is kept (E6).</summary>
    Kept = 48,

    /// <summary>Head: publisher key, incarnation, topic. Release 0.2.0 barred the incarnations up to that one.</summary>
    Barred = 49,

    /// <summary>Head: what a <see cref="Batch"/> has. It acks a batch whose body is recorded already (E7).</summary>
    Ack = 50,

    /// <summary>Head: the ended attempt, and the attempt, terms and listed followers of the latest approval (E2).</summary>
    Ballot = 51,

    /// <summary>Head: what a <see cref="Batch"/> has. No other batch is acked in its slot, and no body follows (E6).</summary>
    Reserved = 60,

    /// <summary>Head: publisher key, incarnation, topic. An earlier release may have forgotten acks up to that incarnation (W11).</summary>
    ForgottenMark = 61,

    /// <summary>Head: stream id, sequence and digest of a tip that could not be copied. Nothing is acked until it is stored (E6).</summary>
    SetAside = 62,

    /// <summary>Head: a release, whether it is granted, the nonce of that claim, publisher key, incarnation, topic (W12).</summary>
    Release = 63,

    /// <summary>Head: topics, each with the counter up to which its streams are deleted (X2).</summary>
    Purge = 64,

    /// <summary>Head: verified records of one admin of the directory (D6).</summary>
    Directory = 65,

    /// <summary>Head: stream id, consumer, generation, and the first slot that the consumer may need (U2).</summary>
    Done = 66,

    /// <summary>What a <see cref="Jump"/> has. The slots that are stored stay, and only the missing ones are given up (B4).</summary>
    Hole = 67,
}

/// <summary>First byte of a batch record.</summary>
[Flags]
internal enum BatchFlags : byte
{
    None = 0,

    /// <summary>The record stands for an ack; the base is its base (W1).</summary>
    IsAcked = 1,

    /// <summary>The signature itself was verified (S1).</summary>
    IsSigned = 2,
}
