using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// E5 to E11: nobody acks in a closed epoch, a new member has whatever an earlier committee may have certified before it acts,
/// a leaver is needed no longer when it is released, and a forged certificate counts only for a batch that was open or stored.
/// </summary>
internal sealed class TakeOvers : Checker
{
    private readonly Dictionary<(uint Epoch, BatchRef Batch), SortedSet<int>> _ackers = [];
    private readonly Dictionary<StreamId, List<(uint Epoch, BatchRef Batch)>> _acked = [];
    private readonly HashSet<SeenRoot> _roots = [];
    private readonly Dictionary<int, uint> _closedBelow = [];
    private readonly Dictionary<int, uint> _takenOver = [];
    private readonly Dictionary<int, SortedDictionary<StreamId, BatchRef>> _tips = [];
    private readonly Dictionary<int, BatchRef[]> _tipsAtLeaving = [];
    private readonly Dictionary<(uint Epoch, StreamId Stream), Dictionary<int, Sequence>> _storedIn = [];
    private readonly HashSet<BatchRef> _keptOrStored = [];
    private readonly List<(int Witness, BatchRef Batch)> _shownLate = [];

    public override string Name => "take-over";

    public override bool IsSettled => Laggard() < 0 && !_shownLate.Exists(IsLacking);

    private bool IsOn => Facts.Plan.Changes > 0;

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (!IsOn || !Facts.IsWitness(from) || !Facts.IsCorrect(from) || Facts.Sightings.IsEcho(from, to, frame))
        {
            return;
        }

        uint epoch = Facts.EpochOf(from);
        if (frame is CommitteeFrame committee && CommitteeMessage.TryParse(Facts.Cluster, committee.Message.Span, out CommitteeMessage? message) && message is InventoryPage)
        {
            _closedBelow[from] = epoch;
        }

        if ((frame is StandingFrame || (frame is BodyFrame or HeartbeatFrame && Facts.IsReceiver(to))) && _takenOver.GetValueOrDefault(from) < epoch)
        {
            Fail($"{NameOf(from)} tells {NameOf(to)} what it stores before it has taken over for epoch {epoch} (E10).", from);
        }

        SeenFrame seen = Facts.Sightings.Of(from, frame);
        foreach (SeenAck ack in seen.Certificates.SelectMany(certificate => certificate.Acks).Concat(seen.Bundle?.Acks ?? []))
        {
            if (ack.Witness == from && !Facts.IsStolen(ack.Root.Run))
            {
                OnAck(ack, isNew: _roots.Add(ack.Root) && seen.Bundle is not null);
            }
        }
    }

    /// <summary>E8: a genuine certificate of the next batch, which is kept, counts however late it is shown.</summary>
    public override void OnAccepted(int party, object? accepted)
    {
        if (IsOn && accepted is CertificateInput { Certificate: var late } && late.Epoch.Value < Facts.EpochOf(party) && !IsStolen(late)
            && Facts.ContentsOf(party)?.Role.Find(late.Batch.Stream) is { } stream && stream.IsKept(late.Batch) && stream.StoredEnd == late.Batch.Sequence)
        {
            _shownLate.Add((party, late.Batch));
        }
    }

    public override void OnCrashed(int party) => _shownLate.RemoveAll(shown => shown.Witness == party);

    public override void OnStarted(int party)
    {
        if (Facts.IsCorrect(party) && Facts.EpochOf(party) < _closedBelow.GetValueOrDefault(party))
        {
            Fail($"{NameOf(party)} came back in epoch {Facts.EpochOf(party)}, which it had closed (E5).", party);
        }
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        switch (IsOn ? record : null)
        {
            case TakenOverRecord { Epoch.Value: var epoch }:
                _takenOver[witness] = epoch;
                CheckKept(witness, epoch, _acked.Values.SelectMany(batches => batches), "finishes its take-over");
                CheckStored(witness, epoch);
                break;
            case VotesRecord { Votes: { Kind: VoteKind.Approval, Signatures.Count: 1 } vote } when _takenOver.GetValueOrDefault(witness) + 1 < vote.Change.Epoch.Value:
                Fail($"{NameOf(witness)} approves a change before it has taken over from the last (E2).", witness);
                break;
            case KeptRecord kept:
                _keptOrStored.Add(kept.Batch);
                break;
            case SetAsideRecord { Tip: var tip } when Facts.Plan.StoreRotPpm == 0 && Facts.IsCorrect(witness):
                Fail($"{NameOf(witness)} sets {tip.Stream} aside, although only faulty witnesses can have called it damaged (E6).", witness);
                break;
            case ReservedRecord reserved:
                _keptOrStored.Add(reserved.Original.Reference);
                break;
            case CertificateRecord { Certificate: var certificate }:
                CheckStolen(witness, certificate, "stores");
                break;
            case BatchRecord or AckRecord when RecordLog.AckedBy(record) is { Reference: var batch }:
                CheckAck(witness, batch);
                break;
            default:
                break;
        }
    }

    public override void OnStored(int witness, StoredTip tip)
    {
        if (IsOn)
        {
            _tips.TryAdd(witness, []);
            _tips[witness][tip.Certificate.Batch.Stream] = tip.Certificate.Batch;
            (uint, StreamId) stream = (Facts.EpochOf(witness), tip.Certificate.Batch.Stream);
            _storedIn.TryAdd(stream, []);
            _storedIn[stream][witness] = tip.Certificate.Batch.Sequence;
            BatchRef? below = tip.Certificate.Batch;
            while (below is { } batch && batch.Sequence >= tip.From)
            {
                _keptOrStored.Add(batch);
                below = Facts.Sightings.Find(batch.Digest)?.Previous;
            }
        }
    }

    public override void OnCovered(int publisher, BatchRef batch, VerifiedCertificate certificate) => CheckStolen(publisher, certificate, "relies on");

    public override void OnDelivered(int receiver, ReceivedBatch delivery, bool isPossibleRepeat) => CheckStolen(receiver, delivery.Range.Certificate, "delivers by");

    public override void OnForked(int receiver, Fork fork) => CheckStolen(receiver, fork.Second.Certificate, "stops because of");

    public override void OnAdopted(int party, Committee committee)
    {
        if (Facts.IsWitness(party) && !committee.Set.Contains(new WitnessIndex(party)) && committee.HasUsed(new WitnessIndex(party)))
        {
            _tipsAtLeaving.TryAdd(party, [.. _tips.GetValueOrDefault(party)?.Values.AsEnumerable() ?? []]);
        }
    }

    public override void OnSwitchedOff(int witness, uint epoch)
    {
        Membership members = Facts.MembersOf(epoch)!;
        BatchRef[] tips = _tipsAtLeaving.GetValueOrDefault(witness) ?? [.. _tips.GetValueOrDefault(witness)?.Values.AsEnumerable() ?? []];
        foreach (BatchRef tip in Facts.IsReliable(witness) ? tips : [])
        {
            int holders = members.Members.Count(member => !Facts.IsCorrect(member) || Facts.Purges.WasPurgedAt(member, tip.Stream)
                || (Facts.StoredTip(member, tip.Stream) ?? _tips.GetValueOrDefault(member)?.GetValueOrDefault(tip.Stream))?.Sequence >= tip.Sequence);
#if PLANTED
            holders = Crypto.Planted.Is("canary-take-over") ? 0 : holders;
#endif
            if (holders < members.Responsive)
            {
                Fail($"{NameOf(witness)} is released while too few members store its tip {tip} (E11).", witness);
            }
        }
    }

    public override void OnEnd()
    {
        if (Facts.AreChangesDone && Laggard() is var witness and >= 0)
        {
            Fail($"{NameOf(witness)} has not taken over for epoch {Facts.Plan.Changes} (E6).", witness);
        }

        foreach ((int member, BatchRef batch) in _shownLate.Where(IsLacking))
        {
            Fail($"{NameOf(member)} kept {batch} and was shown its certificate, but does not store it (E8).", member);
        }
    }

    private bool IsLacking((int Witness, BatchRef Batch) shown) =>
        Facts.IsInCore(shown.Witness) && !Facts.Purges.IsPurgedAt(shown.Witness, shown.Batch.Stream)
            && !(Facts.StoredTip(shown.Witness, shown.Batch.Stream)?.Sequence >= shown.Batch.Sequence);

    private bool IsStolen(VerifiedCertificate certificate) => certificate.Certificate.Entries.Any(entry => Facts.IsStolen(entry.Run.Value));

    private int Laggard() => Facts.MembersOf((uint)Facts.Plan.Changes)!.Members
        .FirstOrDefault(member => Facts.IsInCore(member) && _takenOver.GetValueOrDefault(member) < Facts.Plan.Changes, -1);

    private void OnAck(in SeenAck ack, bool isNew)
    {
        if (isNew && ack.Root.Epoch < _closedBelow.GetValueOrDefault(ack.Witness))
        {
            Fail($"{NameOf(ack.Witness)} shows a new ack of {ack.Batch} in epoch {ack.Root.Epoch}, which it has closed (E5).", ack.Witness);
        }

        if (_ackers.TryAdd((ack.Root.Epoch, ack.Batch), []))
        {
            _acked.TryAdd(ack.Batch.Stream, []);
            _acked[ack.Batch.Stream].Add((ack.Root.Epoch, ack.Batch));
        }

        _ackers[(ack.Root.Epoch, ack.Batch)].Add(ack.Witness);
    }

    /// <summary>A batch can be certified if its acks and the faulty members make a quorum.</summary>
    private bool MayBeCertified((uint Epoch, BatchRef Batch) acked) => Facts.MembersOf(acked.Epoch) is { } members
        && members.Members.Count(member => !Facts.IsCorrect(member) || _ackers[acked].Contains(member)) >= members.Quorum;

    private void CheckAck(int witness, BatchRef batch)
    {
        uint epoch = Facts.ContentsOf(witness)?.Epoch ?? 0;
        List<(uint Epoch, BatchRef Batch)> acked = _acked.GetValueOrDefault(batch.Stream) ?? [];
        CheckKept(witness, epoch, acked, $"acks {batch}");
        if (Facts.IsCorrect(witness) && acked.Exists(other => other.Epoch < epoch && other.Batch.Slot == batch.Slot && other.Batch != batch && MayBeCertified(other)))
        {
            Fail($"{NameOf(witness)} acks {batch} in epoch {epoch}, where an earlier epoch may have certified another batch (E7).", witness);
        }
    }

    private void CheckKept(int witness, uint epoch, IEnumerable<(uint Epoch, BatchRef Batch)> acked, string what)
    {
        if (epoch == 0 || !Facts.IsCorrect(witness) || Facts.ContentsOf(witness) is not { Role: var role })
        {
            return;
        }

        foreach ((uint then, BatchRef batch) in acked.Where(each => each.Epoch < epoch))
        {
            bool isHere = role.Find(batch.Stream) is { } stream
                && ((stream.SetAside ?? stream.RecordedTip)?.Sequence >= batch.Sequence || stream.IsKept(batch) || stream.IsReserved(batch));
            if (!isHere && !Facts.Purges.IsPurgedAt(witness, batch.Stream) && MayBeCertified((then, batch)))
            {
                Fail($"{NameOf(witness)} {what} in epoch {epoch} without {batch}, which epoch {then} may have certified (E6).", witness);
                return;
            }
        }
    }

    /// <summary>R11: a reader may have relied on n − f holders in an earlier epoch, so the lists of this one must show the batch.</summary>
    private void CheckStored(int witness, uint epoch)
    {
        // A stream that is damaged, or that finds no room, holds up no take-over.
        if (!Facts.IsCorrect(witness) || Facts.Plan.StoreRotPpm > 0 || Facts.Plan.HasConsumers || Facts.ContentsOf(witness) is not { Role: var role })
        {
            return;
        }

        foreach (((uint then, StreamId id), Dictionary<int, Sequence> tips) in _storedIn.Where(one => one.Key.Epoch < epoch))
        {
            Membership members = Facts.MembersOf(then)!;
            Sequence[] held = [.. tips.Where(one => members.Contains(one.Key) && Facts.IsCorrect(one.Key)).Select(one => one.Value).OrderDescending()];
            int needed = members.Responsive - members.FaultyMax;
            StreamWitness? stream = role.Find(id);
            if (held.Length >= needed && !(stream?.RecordedTip?.Sequence >= held[needed - 1]) && stream?.ReservedOriginals.Any() != true
                && !Facts.Purges.IsPurgedAt(witness, id))
            {
                Fail($"{NameOf(witness)} takes over for epoch {epoch} and does not store slot {held[needed - 1]} of {id}, "
                    + $"which a reader may have seen at n − f members of epoch {then} (R11).", witness);
                return;
            }
        }
    }

    private void CheckStolen(int party, VerifiedCertificate certificate, string verb)
    {
        if (IsStolen(certificate) && !_keptOrStored.Contains(certificate.Batch))
        {
            Fail($"{NameOf(party)} {verb} a forged certificate of {certificate.Batch}, which no correct witness kept or stored (E8, E9).", party);
        }
    }
}
