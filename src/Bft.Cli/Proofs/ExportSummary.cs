using System.Runtime.InteropServices;
using System.Text.Json;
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

    /// <summary>Writes the fields that `bft export` has too.</summary>
    public static void WriteVerdict(Utf8JsonWriter fields, ProofVerdict verdict)
    {
        fields.WriteString("verdict", verdict.Kind.ToString().ToLowerInvariant());
        fields.WriteStrings("reasons", verdict.Reasons.Select(reason => reason.Code));
        fields.WriteBoolean("completenessProven", verdict.Kind == VerdictKind.Whole);
    }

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
        if (session.IsJson)
        {
            WriteJson(verdict, spans, reader);
            return;
        }

        say(FirstLineOf(verdict));
        HeadReport? heads = reader.Completeness is null ? null : new HeadReport(reader.Completeness, spans, cluster);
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

    private void WriteJson(ProofVerdict verdict, ExportedSpan[] spans, ExportReader reader) => session.Event("verified", fields =>
    {
        fields.WriteString("kind", "export");
        WriteVerdict(fields, verdict);
        fields.WriteString("topic", reader.Topic!.Value.Name);
        fields.WriteNumber("messages", _messages);
        fields.WriteNumber("batches", _batches);
        fields.WriteNumber("epoch", _certifiers.LastEpoch);
        _certifiers.WriteEpochs(fields);
        _certifiers.WriteWho(fields, cluster);
        new RestoreReport(reader.Restores).Write(fields);
        _order.Write(fields);
        if (reader.Completeness is { } heads)
        {
            fields.WriteBoolean("whole", verdict.Kind == VerdictKind.Whole);
            new HeadReport(heads, spans, cluster).Write(fields);
        }

        fields.WriteObjects("streams", spans, span =>
        {
            fields.WriteString("stream", span.Header.Id.ToString());
            fields.WriteString("publisher", span.Header.Publisher.ToString());
            _authors.Write(fields, span.Header.Publisher);
            fields.WriteBoolean("signed", span.IsSignedByPublisher);
            fields.WriteNumber("first", span.First.Value);
            fields.WriteNumber("last", span.Last.Value);
            fields.WriteNumber("messages", span.Messages);
            fields.WriteBoolean("appendOnly", reader.Completeness?.Promise?.Covers(span.Header.Incarnation) == true);
            _certifiersOf[span.Header.Id].WriteEpochs(fields);
        });
        fields.WriteObjects("outsideLinks", reader.OutsideLinks, WriteLink);
        fields.WriteObjects("falseLinks", reader.FalseLinks, WriteLink);

        void WriteLink(ExportedLink link)
        {
            fields.WriteString("stream", link.Stream.ToString());
            fields.WriteString("target", link.Target.Id.ToString());
            fields.WriteNumber("sequence", link.Sequence.Value);
        }
    });
}
