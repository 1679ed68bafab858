using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

// What witnesses reply to a publisher.
internal sealed partial class GoodParts
{
    private const int WorthlessOriginalsMax = 16; // P7
    private const int TipStreamsMax = 8; // P5

    private readonly Dictionary<int, Replies> _publishers = [];

    private void Examine(PublisherParty publisher, in Input input)
    {
        switch (input.Frame)
        {
            case AcksFrame acks:
                OnAcks(publisher, input, acks);
                break;
            case StandingFrame standing:
                OnStanding(publisher, input, standing);
                break;
            case RefusalFrame refusal:
                OnRefusal(publisher, input, refusal);
                break;
            case TipFrame tip when QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? parsed):
                OnTip(publisher, input, parsed.Batch.Stream);
                break;
            case null:
                OnTick(publisher);
                break;
            default:
                break;
        }
    }

    /// <summary>C1, P5: every ack of a batch that has left counts, in each stream that is open or being finished.</summary>
    private void OnAcks(PublisherParty publisher, Input input, AcksFrame frame)
    {
        if (ValidBundle(publisher, frame.Bundle) is not { } bundle || bundle.Root.Epoch != Facts.EpochOf(publisher.Id))
        {
            return;
        }

        int quorum = Facts.MembersFor(publisher.Id).Quorum;
        foreach (BatchRef batch in bundle.Acks.Select(ack => ack.Batch))
        {
            if (Uncovered(publisher, batch) is { DurableAt: not null } sent)
            {
                Then(() => Demand(
                    sent.Covering is not null || (sent.Acked.Contains(new(bundle.Root.Witness)) && sent.Acked.Count < quorum),
                    input, "ack of", batch, "P5"));
            }
        }
    }

    /// <summary>P7: originals count up to the 16th worthless one, and so do the certificates of their streams.</summary>
    private void OnStanding(PublisherParty publisher, Input input, StandingFrame frame)
    {
        if (frame.Topic != publisher.Topic || !frame.Certificates.All(bytes => QuorumCertificate.TryParse(bytes.Span, out _)))
        {
            return;
        }

        int worthless = 0;
        BatchRef[] good = [.. frame.Originals.Select(original => OwnOriginal(publisher, original))
            .TakeWhile(batch => batch is not null || ++worthless < WorthlessOriginalsMax).OfType<BatchRef>()];
        if (input.Verified is not StandingReply { Standing: var standing } || standing.Originals.Count > good.Length)
        {
            Fail($"{publisher.Name} did not read a standing of {input.Sender.Name} up to its {WorthlessOriginalsMax}th "
                + "worthless original and no further (P7).", publisher.Id, input.Sender.Id);
            return;
        }

        bool isAwaited = publisher.Driver.Recovery.AwaitsStanding(input.Witness);
        DemandOriginals(publisher, input, good, standing.Originals, _ => isAwaited, "P7");
        foreach (SeenCertificate tip in frame.Certificates.Select(bytes => ValidCertificate(publisher, bytes)).OfType<SeenCertificate>())
        {
            if (tip.Epoch == Facts.EpochOf(publisher.Id) && Array.Exists(good, batch => batch.Stream == tip.Batch.Stream))
            {
                Then(() => Demand(
                    standing.Certificates.Any(verified => verified.Batch == tip.Batch)
                        && (!isAwaited || ShownOf(publisher, tip.Batch.Stream)?.Certificate?.Batch.Sequence >= tip.Batch.Sequence),
                    input, "certificate of", tip.Batch, "P7"));
            }
        }
    }

    /// <summary>P6: each proof in a refusal counts by itself. W11: the live originals count once per stream and witness.</summary>
    private void OnRefusal(PublisherParty publisher, Input input, RefusalFrame frame)
    {
        if (!frame.TryParse(Facts.Cluster, out _))
        {
            return;
        }

        if (ValidCertificate(publisher, frame.Certificate) is { } certificate && certificate.Batch.Stream == frame.Slot.Stream)
        {
            DemandCovered(publisher, input, certificate);
        }

        if (frame.Live.Count > 0 && StateOf(_publishers, publisher.Id).Refused.Add((input.Sender.Identity, frame.Slot.Stream)))
        {
            StreamId? current = publisher.Driver.Header?.Id;
            BatchRef[] good = [.. frame.Live.Select(original => OwnOriginal(publisher, original)).OfType<BatchRef>()];

            // A publisher that opens a new incarnation forgets what was shown, and asks again.
            DemandOriginals(publisher, input, good, (input.Verified as RefusalReply)?.Refusal.Live ?? [],
                batch => batch.Stream != current && publisher.Driver.Header?.Id == current, "P6");
        }
    }

    /// <summary>P5: a witness's last tips in eight streams wait for the next tick.</summary>
    private void OnTip(PublisherParty publisher, in Input input, StreamId stream)
    {
        List<(StreamId Stream, Input Input)> tips = StateOf(StateOf(_publishers, publisher.Id).Tips, input.Sender.Identity);
        tips.RemoveAll(tip => tip.Stream == stream);
        tips.Add((stream, input));
        tips.RemoveRange(0, Math.Max(0, tips.Count - TipStreamsMax));
    }

    private void OnTick(PublisherParty publisher)
    {
        if (_publishers.GetValueOrDefault(publisher.Id)?.Tips is not { Count: > 0 } waiting)
        {
            return;
        }

        foreach ((StreamId stream, Input input) in waiting.Values.SelectMany(tips => tips))
        {
            if (RoleOf(publisher, stream) is { } role && ValidCertificate(publisher, ((TipFrame)input.Frame!).Certificate) is { } tip)
            {
                // An earlier tip may complete a stream that is being finished, and then later ones are not needed.
                Then(() => Demand(
                    RoleOf(publisher, stream) != role || role.TipOf(input.Witness) >= tip.Batch.Sequence, input, "tip at", tip.Batch, "P5"));
                DemandCovered(publisher, input, tip);
            }
        }

        waiting.Clear();
    }

    private void DemandCovered(PublisherParty publisher, Input input, SeenCertificate certificate)
    {
        if (certificate.Epoch == Facts.EpochOf(publisher.Id) && Uncovered(publisher, certificate.Batch) is { } sent)
        {
            Then(() => Demand(
                sent.Covering is not null || RoleOf(publisher, certificate.Batch.Stream) is null, input, "certificate of", certificate.Batch, "W2"));
        }
    }

    /// <summary>The originals must pass the validator, and reach what the publisher knows if it has use for them.</summary>
    private void DemandOriginals(
        PublisherParty publisher, Input input, BatchRef[] good, IReadOnlyList<VerifiedStatement> verified, Predicate<BatchRef> isWanted, string rule) =>
        Then(() =>
        {
            foreach (BatchRef batch in good)
            {
                Demand(
                    verified.Any(original => original.Reference == batch)
                        && (!isWanted(batch) || ShownOf(publisher, batch.Stream)?.Has(batch.Sequence) == true),
                    input, "original of", batch, rule);
            }
        });

    /// <summary>Returns the batch of an original that this publisher signed in its topic, and null for a worthless one.</summary>
    private BatchRef? OwnOriginal(PublisherParty publisher, SignedStatement original) =>
        Facts.Sightings.Statement(original.Bytes.Span) is { } seen && Facts.PartyOf(seen.Publisher) == publisher.Identity
            && seen.Topic == publisher.Topic && Facts.Verify.Original(original) is null ? seen.Batch : null;

    private static PublisherRole? RoleOf(PublisherParty publisher, StreamId stream) =>
        publisher.Driver.Roles.FirstOrDefault(role => role.Header.Id == stream);

    private static ShownStream? ShownOf(PublisherParty publisher, StreamId stream) =>
        publisher.Driver.Recovery.Shown.FirstOrDefault(shown => shown.Header.Id == stream);

    private static SentBatch? Uncovered(PublisherParty publisher, BatchRef batch) =>
        RoleOf(publisher, batch.Stream)?.Find(batch.Sequence) is { Covering: null } sent && sent.Batch.Reference == batch ? sent : null;

    /// <summary>What a publisher has been told in its present run and epoch.</summary>
    private sealed class Replies
    {
        public HashSet<(int Witness, StreamId Stream)> Refused { get; } = [];

        public Dictionary<int, List<(StreamId Stream, Input Input)>> Tips { get; } = [];
    }
}
