using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Roles;

// How a witness deletes the streams of a topic, and keeps them from coming back. Rules X2 to X4.
public sealed partial class WitnessRole
{
    private readonly NamelessStreams _nameless = new();

    /// <summary>It is null in a host that has no directory.</summary>
    internal IDirectoryView? Directory
    {
        get => _streams.Directory;
        set => _streams.Directory = value;
    }

    internal PurgedTopics Purged => _streams.Purged;

    /// <summary>Whether a peer has named a purge that this witness has not made.</summary>
    internal bool HasPurgeClaims => PurgeExchange.HasClaims;

    private PurgeExchange PurgeExchange => field ??= new PurgeExchange(Purged);

    private Committee[] PurgingCommittees => _succession.TakeOver.TrustsPrevious ? [Committee, Committee.Previous!] : [Committee];

    /// <summary>
    /// X1: signs a consent. After the take-over no earlier committee can certify it, so whoever reads it knows its
    /// epoch.
    /// </summary>
    internal Signature? SignConsent(byte[] statement) => HasTakenOver ? _roster.Signer?.Sign(statement) : null;

    /// <summary>H1: the key with which a member signs heads once it has taken over.</summary>
    internal (WitnessIndex Index, ISigner Key)? HeadSigner =>
        HasTakenOver && _roster.Signer is { } key && Committee.IndexOf(key.PublicKey) is { } index ? (index, key) : null;

    /// <summary>X3: returns the highest counter that a single member has named in a topic, or 0.</summary>
    internal ulong PurgeClaimedIn(Topic topic) =>
#if PLANTED
        Crypto.Planted.Is("purge-of-former-admin-stays") ? 0 :
#endif
        PurgeExchange.HighestIn(topic, PurgingCommittees);

    /// <summary>X2: deletes the streams up to these counters. Perform all earlier effects first.</summary>
    internal void Purge(IEnumerable<PurgeMark> marks, WitnessEffects effects)
    {
        foreach (PurgeMark[] part in marks.Where(mark => mark.Counter > Purged.CounterOf(mark.Topic)).Chunk(PurgeRecord.MarksMax))
        {
            effects.Records.Add(new PurgeRecord(part));
            effects.Dropped.AddRange(RestorePurges(part));
            Array.ForEach(part, PurgeExchange.OnPurged);
        }
    }

    /// <summary>Applies purges without a record, and returns the streams that they delete.</summary>
    internal StreamId[] RestorePurges(IReadOnlyList<PurgeMark> marks)
    {
        // Until the first purge, every certificate is of a stream that some peer can serve.
        foreach (KnownStream stream in Purged.Count > 0
            ? []
            : _streams.All.Where(stream => stream is { IsHearsay: false, Witness.Header: null }))
        {
            _nameless.Add(stream, null);
        }

        foreach (PurgeMark mark in marks)
        {
            Purged.Raise(mark);
        }

        StreamWitness[] gone = [.. Streams.Where(stream => stream.Header is { } header && Purged.Covers(header))];
        foreach (StreamWitness stream in gone)
        {
            _incarnations.OnPurged(stream, Purged);
            Releases.Forget(stream.Header!);
            _tips.Forget(stream.Id);
            Purged.OnDropped(stream.Id);
            Forget(stream.Id);
        }

        _signer.DropWithheld(Purged.Covers);
        foreach (CommitGroup group in _sealed.Select(commit => commit.Group).Append(_open))
        {
            group.Acks.RemoveAll(ack => Purged.Covers(ack.Stream.Header!));
            group.Tips.RemoveAll(tip => Purged.Covers(tip.Stream.Header!));
        }

        return [.. gone.Select(stream => stream.Id)];
    }

    /// <summary>X3: a peer says how far it has purged a topic.</summary>
    internal void OnPeerPurge(WitnessIndex peer, PurgeMark mark) => PurgeExchange.OnClaim(peer, mark, PurgingCommittees);

    /// <summary>X6: tells whether the witness has acked, kept or stored anything of a stream in this topic.</summary>
    /// <remarks>B6: acks alone do not count in a closed stream, because no certificate can follow.</remarks>
    internal bool Knows(StreamId stream, Topic topic) =>
        Find(stream) is { } known && (known.Header?.Topic == topic || known.SetAside is not null)
        && !(known is { IsCertifiedAnywhere: false, Header: { } header } && Committee.HasClosed(header.Incarnation));

    private void OnPurgeTick(WitnessEffects effects)
    {
        if (PurgeExchange.OnTick(effects) is [_, ..] believed)
        {
            Purge(believed, effects);
        }

        if (Purged.Count > 0)
        {
            Purged.OnTick();
            _nameless.OnTick(isMerging: _succession.TakeOver.Merge is not null, stream => Drop(stream, effects));
        }
    }

    /// <summary>
    /// Returns true if a statement shows that its stream is purged. What was known of the stream without its name then
    /// goes too.
    /// </summary>
    private bool IsPurged(StreamHeader header, WitnessEffects effects)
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
    private bool AdmitsCertificate(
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

        if (_streams.Find(id) is { IsHearsay: false })
        {
            return true;
        }

        if (Purged.WasDropped(id) || !_nameless.Admits(peer, _limits))
        {
            effects.Dropped.Add(id);
            return false;
        }

        KnownStream stream = StreamFor(id, effects);
        _streams.Uncount(stream.Witness);
        _nameless.Add(stream, peer);
        return true;
    }

    private void Drop(StreamId stream, WitnessEffects effects)
    {
        Forget(stream);
        effects.Dropped.Add(stream);
    }
}
