using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>R12: finds the jobs that a consumer can no longer get. It accepts them by finishing them as unhandled.</summary>
/// <param name="client">Asks the witnesses.</param>
/// <param name="topic">The topic of the jobs.</param>
/// <param name="group">The full name of the group, or null.</param>
internal sealed class JobGaps(BftClient client, Topic topic, string? group)
{
    private IReadOnlyList<StreamInfo> _kept = [];
    private HashSet<JobId> _parked = []; // bound: the group's copies

    /// <summary>Returns all that retention has deleted, without the messages of which the group has a copy (U4).</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<List<JobRange>> FindDeletedAsync(CancellationToken cancellationToken)
    {
        // A copy is made before its original is deleted, so the copies are read last.
        _kept = await client.GetStreamsAsync(topic, null, cancellationToken).ConfigureAwait(false);
        TopicProgress copied = _kept.Any(stream => !stream.Start.IsFirst) ? await FindCopiedAsync(cancellationToken).ConfigureAwait(false) : new();
        return [.. _kept.SelectMany(stream => copied.OpenIn(RangeOf(new SlotsSkipped(stream.Stream, default, stream.Start))))];
    }

    /// <summary>Finishes the open jobs that are deleted, lost or withheld by now, and returns their batches.</summary>
    public async Task<List<SlotsSkipped>> AcceptAsync(TopicProgress progress, ProgressChanges changes, CancellationToken cancellationToken)
    {
        List<SlotsSkipped> accepted = [];
        ILookup<StreamKey, JobRange> deleted = (await FindDeletedAsync(cancellationToken).ConfigureAwait(false)).ToLookup(range => range.Stream);
        foreach (StreamInfo stream in _kept)
        {
            Accept(new SlotsSkipped(stream.Stream, default, stream.Start), deleted[StreamKey.Of(stream.Stream)]);
        }

        if (LetterSources.AppliesTo(topic) || client.Cluster.Committee.Restores.Count > 0)
        {
            // B4: no listing shows a hole in a closed stream either. The group may have copies of its jobs.
            List<SlotsSkipped> gaps = await client.FindGapsAsync(FirstOpen(progress), cancellationToken).ConfigureAwait(false);
            TopicProgress copied = gaps.Exists(IsDeleted) ? await FindCopiedAsync(cancellationToken).ConfigureAwait(false) : new();
            foreach (SlotsSkipped gap in gaps)
            {
                Accept(gap, IsDeleted(gap) ? copied.OpenIn(RangeOf(gap)) : [RangeOf(gap)]);
            }
        }

        foreach ((MessagePosition job, JobId id) in await FindMissingAsync(progress, cancellationToken).ConfigureAwait(false))
        {
            changes.FinishUnhandled(id.Range(endsBatch: false));
            accepted.Add(new SlotsSkipped(job.Stream, job.Sequence, job.Sequence.Following));
        }

        return accepted;

        void Accept(SlotsSkipped gap, IEnumerable<JobRange> ranges)
        {
            JobRange[] open = [.. ranges.SelectMany(progress.OpenIn)];
            foreach (JobRange range in open)
            {
                changes.FinishUnhandled(range);
            }

            if (open is [var first, ..])
            {
                accepted.Add(gap with { First = new Sequence(first.From.Sequence) });
            }
        }
    }

    private static JobRange RangeOf(SlotsSkipped gap) =>
        new(StreamKey.Of(gap.Stream), new Offset(gap.First.Value, 0), new Offset(gap.Floor.Value, 0));

    private static bool IsDeleted(SlotsSkipped gap) => gap is { IsLost: false, IsWithheld: false };

    /// <summary>Returns a progress in which the jobs with a copy (U4) are finished.</summary>
    private async Task<TopicProgress> FindCopiedAsync(CancellationToken cancellationToken)
    {
        if (group is not null && ParkedMessages.Of(client, topic, GroupHistory.TopicOf(group).Name) is { } copies)
        {
            await copies.RefreshAsync(cancellationToken).ConfigureAwait(false);
            _parked = copies.Use(index => index.Messages.ToHashSet());
        }

        TopicProgress copied = new();
        foreach (JobId job in _parked.Order(JobId.Order))
        {
            copied.Finish(job.Range(endsBatch: false));
        }

        return copied;
    }

    private Cursor FirstOpen(TopicProgress progress)
    {
        Cursor start = new(topic);
        foreach (StreamInfo stream in _kept)
        {
            Offset next = progress.SkipFinished(new JobId(StreamKey.Of(stream.Stream), new Offset(stream.Start.Value, 0)));
            start.Set(stream.Stream, new CursorPosition(new Sequence(Math.Min(next.Sequence, stream.End.Value))));
        }

        return start;
    }

    /// <summary>Fetches the marked jobs that the gaps do not cover: those of retried letters, and those beyond a restored end.</summary>
    private async Task<List<(MessagePosition Job, JobId Id)>> FindMissingAsync(TopicProgress progress, CancellationToken cancellationToken)
    {
        TopicStreams streams = new(client, topic);
        foreach (StreamInfo stream in _kept)
        {
            streams.Note(stream.Stream, stream.End);
        }

        List<(MessagePosition Job, JobId Id)> marked = [];
        foreach ((JobId id, Mark mark) in progress.Marks)
        {
            bool isUncovered = mark.Origin is not null || id.At.Sequence >= streams.EndOf(id.Stream).Value;
            if (isUncovered && (mark.Origin?.Job ?? streams.PositionOf(id)) is { } job && !_parked.Contains(JobId.Of(job)))
            {
                marked.Add((job, id));
            }
        }

        HashSet<MessagePosition> missing =
            [.. await new MessageFetcher(streams).FetchAsync(marked.Select(one => one.Job), static _ => { }, cancellationToken).ConfigureAwait(false)];
        return marked.FindAll(one => missing.Contains(one.Job));
    }
}
