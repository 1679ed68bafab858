using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>A record on its way to the group's topic. Its parts are certified in order, in one batch or in several.</summary>
/// <param name="run">The run.</param>
/// <param name="stream">The writer's stream.</param>
/// <param name="subject">The subject of its messages.</param>
/// <param name="parts">Their payloads.</param>
/// <param name="writer">The member that wrote it, or null for an operator.</param>
internal sealed class PendingRecord(GroupRun run, RecordStream stream, string subject, IReadOnlyList<byte[]> parts, ProcessLife? writer)
{
    private int _stored;

    public string Claim { get; init; } = SubjectClaim.Any;

    public TermHeader Term { get; init; }

    public long DueMs { get; } = run.NowMs + run.Random.NextInt64(run.Plan.DelayMaxMs);

    /// <summary>Stores some of the parts but not the last, as a crash may.</summary>
    public void StoreBeginning() => StoreUpTo(run.Random.Next(_stored, parts.Count));

    public void Store()
    {
        StoreUpTo(parts.Count);
        RecordPart[] parsed = [.. parts.Select(part => RecordCodec.TryParsePart(part)).OfType<RecordPart>()];
        ProgressRecord record = RecordCodec.TryParse([.. parsed.SelectMany(part => part.Bytes.ToArray())], parsed[0].IsCompressed, Term.Own)
            ?? throw new InvalidDataException("A member wrote a record that cannot be read.");
        run.Checkers.OnRecord(writer, record, parts.Sum(part => part.Length + RecordTopic.OverheadBytes));
    }

    private void StoreUpTo(int end)
    {
        for (int first = _stored; _stored < end; _stored++)
        {
            run.Records.Append(stream, subject, parts[_stored], joinsBatch: _stored > first && run.Random.Next(2) == 0, run.NowMs, Claim, Term);
        }
    }
}
