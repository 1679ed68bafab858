using System.Buffers.Binary;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A stream without a journal has one writer at a time, and changes hands only by P8, P9 and W12.</summary>
internal sealed class OneOwner : Checker
{
    private readonly Dictionary<int, Life> _lives = [];
    private readonly Dictionary<StreamId, Ownership> _streams = [];
    private readonly Dictionary<string, Life> _released = new(StringComparer.Ordinal); // by the release's bytes
    private readonly Dictionary<Digest, Claim> _claims = []; // by nonce
    private readonly Dictionary<(int Witness, string Release), Claim> _granted = [];
    private readonly List<(int Witness, Digest Nonce)> _unsealed = [];
    private readonly List<(int Witness, Digest Nonce, ulong Mark)> _unflushed = [];

    public override string Name => "one-owner";

    public override bool HoldsBeyondModel => false;

    public override void OnStarted(int party)
    {
        if (Facts.HasNoJournal(party))
        {
            _lives[party] = new Life(party, [.. _streams.Values.Select(stream => (stream.Incarnation, stream.StoredBy.ToArray()))]);
        }
    }

    public override void OnStored(int witness, StoredTip tip) => _streams.GetValueOrDefault(tip.Header.Id)?.StoredBy.Add(witness);

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (record is ReleaseRecord { Owner: { } nonce })
        {
            _unsealed.Add((witness, nonce));
        }
    }

    public override void OnSealed(int witness, ulong mark)
    {
        _unflushed.AddRange(_unsealed.Where(grant => grant.Witness == witness).Select(grant => (witness, grant.Nonce, mark)));
        _unsealed.RemoveAll(grant => grant.Witness == witness);
    }

    public override void OnDurable(int witness, ulong mark) =>
        _unflushed.RemoveAll(grant => grant.Witness == witness && grant.Mark <= mark);

    public override void OnCrashed(int party)
    {
        _unsealed.RemoveAll(grant => grant.Witness == party);
        _unflushed.RemoveAll(grant => grant.Witness == party);
    }

    public override void OnBroadcast(int publisher, VerifiedBatch batch)
    {
        if (_lives.TryGetValue(publisher, out Life? life))
        {
            _streams.TryAdd(batch.Reference.Stream, new Ownership(batch.Statement.Statement.Header.Incarnation) { Owner = life });
            Ownership stream = TakeOver(life, batch.Reference.Stream);
            (stream.Last, stream.IsCovered) = (batch.Reference, false);
        }
    }

    public override void OnCovered(int publisher, BatchRef batch, VerifiedCertificate certificate)
    {
        if (_streams.GetValueOrDefault(batch.Stream) is { } stream && stream.Last == batch)
        {
            stream.IsCovered = true;
        }
    }

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is ClaimFrame claim && _lives.TryGetValue(from, out Life? life))
        {
            OnStep(life, claim);
        }
        else if (frame is GrantFrame { IsGranted: true } grant && Facts.IsCorrect(from)
            && _claims.GetValueOrDefault(grant.Nonce) is { IsWithdrawn: false } granted)
        {
            if (_granted.GetValueOrDefault((from, granted.Release)) is { IsWithdrawn: false } before && before != granted)
            {
                Fail($"{NameOf(from)} granted one release to two claims (W12).", from);
            }

            if (_unsealed.Contains((from, grant.Nonce)) || _unflushed.Exists(open => (open.Witness, open.Nonce) == (from, grant.Nonce)))
            {
                Fail($"{NameOf(from)} sent a grant before it was durable (W12).", from);
            }

            _granted[(from, granted.Release)] = granted;
        }
    }

    public override void OnTaken(int party, int witness, ChannelKind channel, IFrame frame)
    {
        if (!_lives.TryGetValue(party, out Life? life))
        {
            return;
        }

        if (((frame as StandingFrame)?.Offer ?? (frame as GrantFrame)?.Offer) is { } offer)
        {
            life.InUse.Add((witness, offer.InUse));
        }

#if PLANTED
        witness = Planted.Is("canary-one-owner") ? 0 : witness;
#endif
        if (frame is GrantFrame { IsGranted: true } grant && _claims.GetValueOrDefault(grant.Nonce) is { } claim
            && claim.Epoch == Facts.EpochOf(party))
        {
            claim.Grants.Add(witness);
        }
    }

    private void OnStep(Life life, ClaimFrame frame)
    {
        ReadOnlySpan<byte> bytes = frame.Release.Span;
        string release = Convert.ToHexString(bytes);
        BatchRef tip = new(
            new StreamId(new Digest(bytes[20..52])), new Sequence(BinaryPrimitives.ReadUInt64LittleEndian(bytes[52..])), new Digest(bytes[60..92]));
        if (frame.Step == ClaimStep.Withdraw)
        {
            _claims.GetValueOrDefault(frame.Nonce)?.IsWithdrawn = true;
            Facts.Probe("claim withdrawn (P9)", life.Party);
        }
        else if (frame.Step == ClaimStep.Release && _released.GetValueOrDefault(release) != life)
        {
            _released[release] = life;
            Ownership stream = TakeOver(life, tip.Stream);
            (stream.Owner, stream.Release) = (null, release);
            if (stream.Last != tip || !stream.IsCovered)
            {
                Fail($"{NameOf(life.Party)} released {tip}, but {stream.Last} is signed and not certified (P8).", life.Party);
            }
        }
        else if (frame.Step == ClaimStep.Claim && !_claims.ContainsKey(frame.Nonce))
        {
            life.Claim = _claims[frame.Nonce] = new Claim(release, BinaryPrimitives.ReadUInt32LittleEndian(bytes));
            if (!_released.ContainsKey(release))
            {
                Fail($"{NameOf(life.Party)} claimed a release of {tip} that no run has signed (P9).", life.Party);
                return;
            }

            CheckOrder(life, _streams[tip.Stream].Incarnation);
        }
    }

    /// <summary>A run signs in a stream, so it must own it already, or have won its latest release.</summary>
    private Ownership TakeOver(Life life, StreamId id)
    {
        Ownership stream = _streams[id];
        if (stream.Owner == life)
        {
            return stream;
        }

        if (stream.Owner is { } other)
        {
            Fail($"{NameOf(life.Party)} signs after {stream.Last}, which a run of {NameOf(other.Party)} owns.", life.Party, other.Party);
        }
        else if (life.Claim is not { IsWithdrawn: false } claim || claim.Release != stream.Release
            || claim.Grants.Count < Facts.MembersOf(claim.Epoch)!.Quorum)
        {
            Fail($"{NameOf(life.Party)} signs after {stream.Last} without a quorum of grants for its release (P9).", life.Party);
        }

        Facts.Probe("released stream continued (P9)", life.Party);
        stream.Owner = life;
        return stream;
    }

    /// <summary>A stream that f + 1 correct witnesses stored before a run began is in its answers, unless those can be stale.</summary>
    private void CheckOrder(Life life, Incarnation claimed)
    {
        if (Facts.Plan is not { Changes: 0, OldDuplicatePpm: 0, StoreRotPpm: 0 })
        {
            return;
        }

        foreach ((Incarnation higher, int[] storedBy) in life.Before.Where(stream => stream.Incarnation > claimed))
        {
            if (storedBy.Count(Facts.IsCorrect) > Facts.Plan.FaultyMax
                && life.InUse.Where(said => said.Highest >= higher).DistinctBy(said => said.Witness).Count() <= Facts.Plan.FaultyMax)
            {
                Fail($"{NameOf(life.Party)} claimed {claimed}, although the later {higher} was not in use (P9).", life.Party);
            }
        }
    }

    /// <summary>One run of a replica.</summary>
    private sealed class Life(int party, (Incarnation Incarnation, int[] StoredBy)[] before)
    {
        public int Party => party;

        public (Incarnation Incarnation, int[] StoredBy)[] Before => before;

        public List<(int Witness, Incarnation Highest)> InUse { get; } = [];

        public Claim? Claim { get; set; }
    }

    private sealed class Claim(string release, uint epoch)
    {
        public string Release => release;

        public uint Epoch => epoch;

        public HashSet<int> Grants { get; } = [];

        public bool IsWithdrawn { get; set; }
    }

    private sealed class Ownership(Incarnation incarnation)
    {
        public Incarnation Incarnation => incarnation;

        public HashSet<int> StoredBy { get; } = [];

        public Life? Owner { get; set; }

        public string? Release { get; set; }

        public BatchRef Last { get; set; }

        public bool IsCovered { get; set; }
    }
}
