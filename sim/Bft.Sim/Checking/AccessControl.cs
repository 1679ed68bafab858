using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// A correct witness acks and serves only what its topic policy allows, and a client that the policy excludes is told so.
/// </summary>
internal sealed class AccessControl : Checker
{
    private readonly Dictionary<StreamId, StreamHeader> _streams = [];
    private readonly HashSet<int> _refused = [];

    public override string Name => "access-control";

    public override bool IsSettled => Facts.IsBeyondModel || Facts.Access.Excluded.All(_refused.Contains);

    public override void OnRefused(int client) => _refused.Add(client);

    public override void OnEvidence(int party, VerifiedEvidence evidence)
    {
        if (Facts.PartyOf(evidence.Offender) < 0)
        {
            Fail($"{NameOf(party)} keeps evidence against a key that the cluster does not know (W10).", party);
        }
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if ((RecordLog.AckedBy(record) ?? (record as BatchRecord)?.Batch.Statement) is not { } batch)
        {
            return;
        }

        StreamHeader header = batch.Statement.Header;
        _streams.TryAdd(header.Id, header);
        int publisher = Facts.PartyOf(header.Publisher);
#if PLANTED
        publisher = Crypto.Planted.Is("canary-access-control") ? -1 : publisher;
#endif

        // W5: a certificate overrules the policy, but only for storing.
        if (RecordLog.AckedBy(record) is not null && !Facts.Access.MayPublish(witness, publisher, header.Topic))
        {
            Fail($"{NameOf(witness)} acked {batch.Reference}, although {NameOf(publisher)} may not publish to "
                + $"'{header.Topic}'.", witness);
        }
    }

    public override void OnServed(int witness, int client, ChannelKind channel, IFrame frame)
    {
        StreamId? stream = frame switch
        {
            BodyFrame body => body.Slot.Stream,
            FloorFrame floor => floor.Slot.Stream,
            BatchFrame batch => Facts.Sightings.Statement(batch.Batch.Statement.Span)?.Batch.Stream,
            StandingFrame { Originals: [var first, ..] } => Facts.Sightings.Statement(first.Bytes.Span)?.Batch.Stream,
            CertifiedFrame certified => Facts.Sightings.Certificate(certified.Certificate.Span)?.Batch.Stream,

            // On a publish call a tip answers a hand-over, which needs no right to read (R5).
            TipFrame tip when channel != ChannelKind.Publish =>
                Facts.Sightings.Certificate(tip.Certificate.Span)?.Batch.Stream,
            _ => null,
        };

        // A publish call shows a client its own batches only (P7).
        if (stream is { } id && _streams.TryGetValue(id, out StreamHeader? header)
            && !(channel == ChannelKind.Publish
                ? Facts.PartyOf(header.Publisher) == client
                : Facts.Access.MayRead(client, header.Topic)))
        {
            Fail($"{NameOf(witness)} showed {NameOf(client)} a stream of '{header.Topic}' that it may not read.",
                witness, client);
        }
    }

    public override void OnEnd()
    {
        foreach (int client in IsSettled ? [] : Facts.Access.Excluded.Where(client => !_refused.Contains(client)))
        {
            Fail($"{NameOf(client)} was never told that the policy excludes it.", client);
        }
    }
}
