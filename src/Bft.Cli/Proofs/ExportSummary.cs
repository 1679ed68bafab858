using System.Runtime.InteropServices;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Proofs;

/// <summary>Counts the batches of an export, and prints its verdict with the details.</summary>
internal sealed class ExportSummary(Session session, ClusterFile cluster, ShownProof shown, PayloadComparison? comparison)
{
    private const int StreamsShown = 20;

    private long _messages;
    private long _batches;
    private long _bytes;
    private readonly Authors _authors = new(cluster);
    private readonly OrderReport _order = new(session, cluster);
    private readonly Certifiers _certifiers = new();
    private readonly Dictionary<StreamId, Certifiers> _certifiersOf = []; // bound: the certified streams

    public static string NameOf(VerdictKind verdict) => verdict.ToString().ToLowerInvariant();

    public static string FirstLineOf(ProofVerdict verdict) => $"{(verdict.Kind == VerdictKind.Partial ? '!' : '✓')} {verdict.Summary}";

    /// <param name="length">The file's length, or 0 if it is unknown.</param>
    public ProgressLine ShowProgress(long length) => new(
        session, () => $"{Amounts.Bar(_bytes, length)}{Counted.Messages(_messages)} verified", shown.PrintsMessages && !Console.IsOutputRedirected);

    public void Add(DeliveredBatch batch)
    {
        session.Interrupted.ThrowIfCancellationRequested();
        _messages += batch.Count;
        _batches++;
        _bytes += batch.BodyLength;
        _certifiers.Add(batch.Certificate);
        (CollectionsMarshal.GetValueRefOrAddDefault(_certifiersOf, batch.Header.Id, out _) ??= new Certifiers()).Add(batch.Certificate);
        shown.Write(Enumerable.Range(0, batch.Count).Select(position => ShownMessage.Of(batch[position])));
        for (int position = 0; position < batch.Count && comparison is not null; position++)
        {
            comparison.Append(batch[position].Message.Payload.Span);
        }
    }

    public void Show(ProofVerdict verdict, Action<TerminalText> say)
    {
        ExportReader reader = verdict.Export!;
        ExportedSpan[] spans = [.. reader.Spans];
        _order.HasHeads = reader.Completeness is not null;
        _order.Add(reader.Topic!.Value, reader.Order);
        HeadReport? heads = reader.Completeness is null ? null : new HeadReport(reader.Completeness, spans, cluster);
        if (session.IsJson)
        {
            session.Event(EventOf(verdict, spans, reader, heads));
            return;
        }

        say(FirstLineOf(verdict));
        foreach (string sentence in heads?.Describe() ?? [])
        {
            say($"  {sentence}");
        }

        new RestoreReport(reader.Restores).Say(say);
        say($"  It has {Counted.Messages(_messages)} in {Counted.Batches(_batches)}.");
        string? epochs = _certifiers.DescribeEpochs(cluster.Committee);
        foreach (ExportedSpan span in spans.Take(StreamsShown))
        {
            string publisher = _authors.Describe(span.Header.Publisher) ?? span.Header.Publisher.ToString();
            string signed = epochs is null ? "" : $", {_certifiersOf[span.Header.Id]}";
            say($"  Stream {span.Header.Id.ToString()[..8]} of {publisher}: batches {span.First} to {span.Last}, {Counted.Messages(span.Messages)}{signed}");
        }

        if (spans.Length > StreamsShown)
        {
            say($"  … and {spans.Length - StreamsShown:N0} more streams; --json lists them.");
        }

        _authors.Explain(spans.Take(StreamsShown).Select(span => span.Header.Publisher), say);
        if (spans.Length > 0)
        {
            string quorum = $"at least {_certifiers.WitnessesMin} of {_certifiers.Size.Count} witnesses";
            say($"  Each stream has no gap between these batches, and is certified by {quorum}.");
        }

        if (spans.Length > 1 && reader.Order is null)
        {
            say("  Different streams have no proven order, unless one continues the other.");
        }

        if (spans.Count(span => !span.IsSignedByPublisher) is > 0 and int unsigned)
        {
            say($"  The file lacks the publisher's signature of {unsigned:N0} of these streams, so only the witnesses say who wrote them.");
        }

        _certifiers.SayWho(cluster, say);
        if (epochs is not null)
        {
            say($"  {epochs}");
        }

        foreach (ExportedLink link in reader.FalseLinks.DistinctBy(link => link.Target.Publisher))
        {
            string publisher = _authors.Describe(link.Target.Publisher) ?? link.Target.Publisher.ToString();
            string stream = link.Stream.ToString()[..8];
            say($"  The publisher {publisher} is faulty: its stream {stream} links to its own batch by a wrong digest.");
        }

        _order.Say(say);
        ExportedLink[] outside = [.. reader.OutsideLinks];
        foreach (ExportedLink link in outside.Take(StreamsShown))
        {
            string target = $"batch {link.Sequence} of stream {link.Target.Id.ToString()[..8]}";
            say($"  Stream {link.Stream.ToString()[..8]} links to {target}, which lies outside the file.");
        }

        if (outside.Length > StreamsShown)
        {
            say($"  … and {outside.Length - StreamsShown:N0} more such links; --json lists them.");
        }
    }

    private static LinkJson ToJson(ExportedLink link) => new(link.Stream.ToString(), link.Target.Id.ToString(), link.Sequence.Value);

    private VerifiedExportEvent EventOf(ProofVerdict verdict, ExportedSpan[] spans, ExportReader reader, HeadReport? heads) => new(
        Kind: "export",
        Verdict: NameOf(verdict.Kind),
        Reasons: verdict.Reasons.Select(reason => reason.Code),
        CompletenessProven: verdict.Kind == VerdictKind.Whole,
        Topic: reader.Topic!.Value.Name,
        Messages: _messages,
        Batches: _batches,
        Epoch: _certifiers.LastEpoch,
        Epochs: _certifiers.Epochs,
        Signers: _certifiers.SignersIn(cluster),
        Restores: new RestoreReport(reader.Restores).Epochs,
        Orders: _order.ToJson(),
        Whole: heads is null ? null : verdict.Kind == VerdictKind.Whole,
        Purged: heads?.HasLost,
        AppendOnly: reader.Completeness?.IsAppendOnly,
        Heads: heads?.ToJson(),
        Streams: spans.Select(span => new ExportedStreamJson(
            Stream: span.Header.Id.ToString(),
            Publisher: span.Header.Publisher.ToString(),
            Name: _authors.NameOf(span.Header.Publisher),
            Names: _authors.NamesOf(span.Header.Publisher),
            KeyRetired: _authors.IsRetired(span.Header.Publisher),
            SeveralKeys: _authors.SharesName(span.Header.Publisher),
            Signed: span.IsSignedByPublisher,
            First: span.First.Value,
            Last: span.Last.Value,
            Messages: span.Messages,
            AppendOnly: reader.Completeness?.Promise?.Covers(span.Header.Incarnation) == true,
            Epochs: _certifiersOf[span.Header.Id].Epochs)),
        OutsideLinks: reader.OutsideLinks.Select(ToJson),
        FalseLinks: reader.FalseLinks.Select(ToJson));
}
