using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>How a witness deletes the streams of a topic, and keeps them from coming back. Rules X2 to X4.</summary>
internal sealed class Purges(
    NodeLimits limits, KnownStreams streams, StreamAdmission admission, Incarnations incarnations, Releases releases,
    Succession succession, TipExchange tips, AckSigner signer, OpenCommits commits)
{
    private readonly NamelessStreams _nameless = new();

    public PurgeExchange Exchange { get; } = new(streams.Purged);

    private Committee Committee => streams.Committee;

    private PurgedTopics Purged => streams.Purged;

    /// <summary>Whether a peer has named a purge that this witness has not made.</summary>
    public bool HasReports => Exchange.HasReports;

    private Committee[] PurgingCommittees => succession.TakeOver.TrustsPrevious ? [Committee, Committee.Previous!] : [Committee];

    /// <summary>X3: returns the highest counter that a single member has named in a topic, or 0.</summary>
    public ulong HighestReportedIn(Topic topic) =>
#if PLANTED
        Crypto.Planted.Is("purge-of-former-admin-stays") ? 0 :
#endif
        Exchange.HighestIn(topic, PurgingCommittees);

    /// <summary>X2: deletes the streams up to these counters. Perform all earlier effects first.</summary>
    public void Purge(IEnumerable<PurgeMark> marks, WitnessEffects effects)
    {
        foreach (PurgeMark[] part in marks.Where(mark => mark.Counter > Purged.CounterOf(mark.Topic)).Chunk(PurgeRecord.MarksMax))
        {
            effects.Records.Add(new PurgeRecord(part));
            effects.Dropped.AddRange(Restore(part));
            foreach (PurgeMark mark in part)
            {
                Exchange.OnPurged(mark);
            }
        }
    }

    /// <summary>Applies purges without a record, and returns the streams that they delete.</summary>
    public StreamId[] Restore(IReadOnlyList<PurgeMark> marks)
    {
        // Until the first purge, every certificate is of a stream that some peer can serve.
        foreach (KnownStream stream in Purged.Count > 0
            ? []
            : streams.All.Where(stream => stream is { IsHearsay: false, Witness.Header: null }))
        {
            _nameless.Add(stream, null);
        }

        foreach (PurgeMark mark in marks)
        {
            Purged.Raise(mark);
        }

        StreamWitness[] gone = [.. streams.All.Select(known => known.Witness)
            .Where(stream => stream.Header is { } header && Purged.Covers(header))];
        foreach (StreamWitness stream in gone)
        {
            incarnations.OnPurged(stream, Purged);
            releases.Forget(stream.Header!);
            tips.Forget(stream.Id);
            Purged.OnDropped(stream.Id);
            admission.Forget(stream.Id);
        }

        signer.DropWithheld(Purged.Covers);
        foreach (CommitGroup group in commits.All)
        {
            group.Acks.RemoveAll(ack => Purged.Covers(ack.Stream.Header!));
            group.Tips.RemoveAll(tip => Purged.Covers(tip.Stream.Header!));
        }

        return [.. gone.Select(stream => stream.Id)];
    }

    /// <summary>X3: a peer says how far it has purged a topic.</summary>
    public void OnPeerPurge(WitnessIndex peer, PurgeMark mark) => Exchange.OnReport(peer, mark, PurgingCommittees);

    /// <summary>X6: tells whether the witness has acked, kept or stored anything of a stream in this topic.</summary>
    /// <remarks>B6: acks alone do not count in a closed stream, because no certificate can follow.</remarks>
    public bool Knows(StreamId stream, Topic topic) =>
        Find(stream) is { } known && (known.Header?.Topic == topic || known.SetAside is not null)
        && !(known is { IsCertifiedAnywhere: false, Header: { } header } && Committee.HasClosed(header.Incarnation));

    public void OnTick(WitnessEffects effects)
    {
        if (Exchange.OnTick(effects) is [_, ..] believed)
        {
            Purge(believed, effects);
        }

        if (Purged.Count > 0)
        {
            Purged.OnTick();
            _nameless.OnTick(isMerging: succession.TakeOver.Merge is not null, stream => Drop(stream, effects));
        }
    }

    /// <summary>
    /// Returns true if a statement shows that its stream is purged. What was known of the stream without its name then
    /// goes too.
    /// </summary>
    public bool IsPurged(StreamHeader header, WitnessEffects effects)
    {
#if PLANTED
        if (Crypto.Planted.Is("purged-stream-acked-again")
            || (Crypto.Planted.Is("purged-stream-returns") && Find(header.Id)?.IsCertifiedAnywhere == true))
        {
            return false;
        }
#endif
        if (!Purged.Covers(header))
        {
            return false;
        }

        Purged.OnDropped(header.Id);
        Drop(header.Id, effects);
        return true;
    }

    /// <summary>
    /// X4: returns false for the certificate of a purged stream, or of a nameless one for which its source has no room.
    /// </summary>
    public bool AdmitsCertificate(
        StreamId id, IReadOnlyList<VerifiedStatement> statements, WitnessIndex? peer, WitnessEffects effects)
    {
#if PLANTED
        if (Crypto.Planted.Is("purged-stream-returns"))
        {
            return true;
        }
#endif
        if (statements.FirstOrDefault(statement => statement.Reference.Stream == id) is { } named)
        {
            return !IsPurged(named.Statement.Header, effects);
        }

        if (streams.Find(id) is { IsHearsay: false })
        {
            return true;
        }

        if (Purged.WasDropped(id) || !_nameless.Admits(peer, limits))
        {
            effects.Dropped.Add(id);
            return false;
        }

        KnownStream stream = admission.StreamFor(id, effects);
        streams.Uncount(stream.Witness);
        _nameless.Add(stream, peer);
        return true;
    }

    private void Drop(StreamId stream, WitnessEffects effects)
    {
        admission.Forget(stream);
        effects.Dropped.Add(stream);
    }

    private StreamWitness? Find(StreamId stream) => streams.Find(stream)?.Witness;
}
