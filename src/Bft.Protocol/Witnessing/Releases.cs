using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>W12: keeps the releases of streams, and grants each to one claim at a time.</summary>
/// <remarks>The caller has authenticated the publisher. An answer may leave only when all records so far are durable.</remarks>
internal sealed class Releases(KnownStreams streams, Incarnations incarnations, Recall recall, Succession succession)
{
    /// <summary>An offer looks at so many of a publisher's newest releases, which is twice as many as can be live (W11).</summary>
    private const int ExaminedMax = 256;

    // bound: one record for each stream (C3)
    private readonly Dictionary<(PublicKey Publisher, Topic Topic), SortedList<Incarnation, ReleaseRecord>> _records = [];

    /// <summary>Returns the stream that a release names, if it is known here and belongs to the publisher.</summary>
    public StreamHeader? StreamOf(Release release, PublicKey publisher) =>
        streams.Find(release.Tip.Stream)?.Witness is { Header: { } header, IsForgettable: false }
        && header.Publisher == publisher && header.Incarnation == release.Incarnation ? header : null;

    public void OnRelease(StreamHeader header, Release release, WitnessEffects effects)
    {
        if (!(Find(header)?.Release.Number >= release.Number) && !IsPassed(release))
        {
            Record(new ReleaseRecord(header, release, null), effects);
        }
    }

    /// <summary>Returns whether the claim has this witness's grant. It brings its release, which may have been lost.</summary>
    public bool OnClaim(StreamHeader header, Release release, Digest nonce, WitnessEffects effects)
    {
        ReleaseRecord? known = Find(header);
        bool isFree = known is null || known.Release.Number < release.Number
            || (known.Release == release && (known.Owner ?? nonce) == nonce);
#if PLANTED
        isFree |= Planted.Is("release-granted-twice");
#endif
        if (!isFree || !MayGrant(header, release))
        {
            return false;
        }

        Record(new ReleaseRecord(header, release, nonce), effects);
        return true;
    }

    /// <summary>A run has given up its claim, and will never use the grant.</summary>
    public void OnWithdrawal(StreamHeader header, Release release, Digest nonce, WitnessEffects effects)
    {
#if PLANTED
        nonce = Planted.Is("release-withdrawn-by-anybody") ? Find(header)?.Owner ?? nonce : nonce;
#endif
        if (Find(header) is { } known && known.Release == release && known.Owner == nonce)
        {
            Record(known with { Owner = null }, effects);
        }
    }

    /// <summary>Returns the releases that would be granted now, the highest incarnation first.</summary>
    public IEnumerable<Release> Offered(PublicKey publisher, Topic topic)
    {
        IList<ReleaseRecord> records = _records.GetValueOrDefault((publisher, topic))?.Values ?? [];
        return Enumerable.Range(1, Math.Min(records.Count, ExaminedMax)).Select(back => records[^back])
            .Where(record => record.Owner is null && MayGrant(record.Header, record.Release)).Select(record => record.Release);
    }

    /// <summary>Forgets a release once a later batch is stored, which keeps it and all earlier ones from being granted.</summary>
    public void OnStored(StreamHeader header)
    {
        if (_records.Count > 0 && Find(header) is { } known && IsPassed(known.Release))
        {
            Forget(header);
        }
    }

    public void Forget(StreamHeader header)
    {
        if (_records.GetValueOrDefault((header.Publisher, header.Topic)) is { } records
            && records.Remove(header.Incarnation) && records.Count == 0)
        {
            _records.Remove((header.Publisher, header.Topic));
        }
    }

    public void Restore(ReleaseRecord record)
    {
        (PublicKey, Topic) key = (record.Header.Publisher, record.Header.Topic);
        if (!_records.TryGetValue(key, out SortedList<Incarnation, ReleaseRecord>? records))
        {
            _records.Add(key, records = []);
        }

        records[record.Header.Incarnation] = record;
    }

    /// <summary>S2: returns what a checkpoint must hold.</summary>
    public IEnumerable<ReleaseRecord> Remembered() =>
        _records.Values.SelectMany(records => records.Values).Where(record => !IsPassed(record.Release));

    private ReleaseRecord? Find(StreamHeader header) =>
        _records.GetValueOrDefault((header.Publisher, header.Topic))?.GetValueOrDefault(header.Incarnation);

    private bool IsPassed(Release release) => streams.Find(release.Tip.Stream)?.Witness.StoredTip?.Sequence > release.Tip.Sequence;

    /// <summary>A witness grants only where it would ack the next batch.</summary>
    private bool MayGrant(StreamHeader header, Release release) =>
        release.Epoch == streams.Committee.Epoch && succession.DurableLevel == release.Epoch && !IsPassed(release)
        && !recall.IsAsking && recall.MayAckIn(header) && !incarnations.IsBarred(header)
        && streams.Find(header.Id)?.Witness is { IsPublisherProven: false, SetAside: null } stream
        && (stream.ListedIn is not null || !incarnations.IsRetired(header));

    private void Record(ReleaseRecord record, WitnessEffects effects)
    {
        if (Find(record.Header) == record)
        {
            return;
        }

        Restore(record);
#if PLANTED
        if (Planted.Is("release-grant-not-recorded") && record.Owner is not null)
        {
            return;
        }
#endif
        effects.Records.Add(record);
    }
}
