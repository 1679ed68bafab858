using System.Runtime.InteropServices;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Proofs;

/// <summary>`bft verify` for an export: reads it to its end, and reports its streams or its problems.</summary>
internal sealed class ExportCheck(Session session, ClusterFile cluster)
{
    private const int StreamsShown = 20;

    private long _messages;
    private long _batches;
    private readonly Authors _authors = new(cluster);
    private readonly OrderReport _order = new(session, cluster);
    private readonly Certifiers _certifiers = new();
    private readonly Dictionary<StreamId, Certifiers> _certifiersOf = []; // bound: the certified streams

    public bool RequiresHeads { get; init; }

    /// <param name="file">The export.</param>
    /// <param name="length">Its length for the progress bar, or 0 if it is unknown.</param>
    /// <param name="shown">Prints the messages, if that was asked for.</param>
    /// <param name="comparison">Gets the payloads, if that was asked for.</param>
    /// <exception cref="CommandException">The export is invalid.</exception>
    public async Task RunAsync(Stream file, long length, MessageWriter? shown, PayloadComparison? comparison)
    {
        ExportReader reader = new(file, cluster.Committee);
        await using (new ProgressLine(
            session, () => $"{Amounts.Bar(reader.Position, length)}{Counted.Messages(_messages)} verified", shown is not null && !Console.IsOutputRedirected))
        {
            while (reader.ReadNext() is { } batch)
            {
                session.Interrupted.ThrowIfCancellationRequested();
                if (_batches == 0)
                {
                    // No position may be shown before its order is believed.
                    CheckOrder(reader);
                }

                Take(batch, shown, reader.Problems.Count == 0 ? comparison : null);
            }
        }

        if (reader.Problems.Count > 0)
        {
            throw Rejection(reader.Problems);
        }

        CommandException.ThrowIf(
            RequiresHeads && reader.Completeness is null, "the export has no heads, so it may lack streams or their ends.", ExitCode.Invalid);
        if (RequiresHeads && reader.Completeness is { Unconfirmed: [_, ..] } heads)
        {
            throw new CommandException(ExitCode.Invalid, HeadReport.WhyUnconfirmed(heads));
        }

        CheckOrder(reader);
        comparison?.Complete();
        Report(reader, shown is null ? session.Say : session.Note);
    }

    /// <summary>Says what the file itself proves to exist beside it.</summary>
    private static void ReportMissing(ExportedSpan[] spans, ExportedLink[] outside, Action<TerminalText> say)
    {
        if (spans.Count(span => !span.First.IsFirst) is > 0 and int late)
        {
            say($"  The file is not the whole history: it lacks the first batches of {late:N0} of these streams.");
        }

        foreach (ExportedLink link in outside.Take(StreamsShown))
        {
            string target = $"batch {link.Sequence} of stream {link.Target.Id.ToString()[..8]}";
            say($"  The file is not the whole history: stream {link.Stream.ToString()[..8]} links to {target}, which lies outside it.");
        }

        if (outside.Length > StreamsShown)
        {
            say($"  … and {outside.Length - StreamsShown:N0} more such links; --json lists them.");
        }
    }

    private void CheckOrder(ExportReader reader)
    {
        ExportedOrder? order = reader.Order is { FirstBatch: not null } ? reader.Order : null;
        _order.Add(reader.Topic!.Value, order?.Order, order?.FirstBatch ?? 0, order?.LastBatch ?? 0, order?.MissingBatches ?? 0);
    }

    private void Take(DeliveredBatch batch, MessageWriter? shown, PayloadComparison? comparison)
    {
        (_messages, _batches) = (_messages + batch.Count, _batches + 1);
        _certifiers.Add(batch.Certificate);
        (CollectionsMarshal.GetValueRefOrAddDefault(_certifiersOf, batch.Header.Id, out _) ??= new Certifiers()).Add(batch.Certificate);
        for (int position = 0; position < batch.Count && (shown is not null || comparison is not null); position++)
        {
            shown?.Write(ShownMessage.Of(batch[position]));
            comparison?.Append(batch[position].Message.Payload.Span);
        }

        shown?.Flush();
    }

    private CommandException Rejection(IReadOnlyList<ExportProblem> problems)
    {
        foreach (ExportProblem problem in problems)
        {
            session.Event("problem", fields =>
            {
                fields.WriteString("kind", problem.Kind.ToString().ToLowerInvariant());
                fields.WriteNumber("offset", problem.Offset);
                fields.WriteString("message", problem.Description);
                if (problem.Slot is { } slot)
                {
                    fields.WriteString("stream", slot.Stream.ToString());
                    fields.WriteNumber("sequence", slot.Sequence.Value);
                }
            });
        }

        return new CommandException(ExitCode.Invalid, string.Join("\n  ", problems.Select(problem => problem.Description).Prepend("the export is invalid.")))
        {
            HasLines = true,
        };
    }

    private void Report(ExportReader reader, Action<TerminalText> say)
    {
        Topic topic = reader.Topic!.Value;
        ExportedSpan[] spans = [.. reader.Spans];
        ExportedLink[] outside = [.. reader.OutsideLinks];
        if (session.IsJson)
        {
            WriteJson(topic, spans, reader);
            return;
        }

        say($"✓ Valid export of topic {topic}: {Counted.Messages(_messages)} in {Counted.Batches(_batches)}.");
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
            say($"  Each stream has no gap and is in order between these batches, and certified by {quorum}.");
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
        ReportMissing(spans, outside, say);
        new RestoreReport(reader.Restores).Say(say);
        if (reader.Completeness is not { } heads)
        {
            say("  The file has no heads, so its completeness is not proven: the topic may have other streams or later batches.");
            return;
        }

        foreach (string sentence in new HeadReport(heads, spans, cluster).Describe())
        {
            say($"  {sentence}");
        }
    }

    private void WriteJson(Topic topic, ExportedSpan[] spans, ExportReader reader) => session.Event("verified", fields =>
    {
        fields.WriteString("kind", "export");
        fields.WriteString("topic", topic.Name);
        fields.WriteNumber("messages", _messages);
        fields.WriteNumber("batches", _batches);
        fields.WriteNumber("epoch", _certifiers.LastEpoch);
        _certifiers.WriteEpochs(fields);
        _certifiers.WriteWho(fields, cluster);
        fields.WriteBoolean("completenessProven", reader.Completeness is { Unconfirmed: [], IsRestored: false });
        new RestoreReport(reader.Restores).Write(fields);
        _order.Write(fields);
        if (reader.Completeness is { } heads)
        {
            new HeadReport(heads, spans, cluster).Write(fields);
        }

        fields.WriteObjects("streams", spans, span =>
        {
            fields.WriteString("stream", span.Header.Id.ToString());
            fields.WriteString("publisher", span.Header.Publisher.ToString());
            _authors.Write(fields, span.Header.Publisher);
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
