using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Wire.Frames;

namespace Bft.Sim;

// R9: a correct witness lists the truth, and a client believes nothing beyond the claims of correct witnesses.
internal sealed partial class Completeness
{
    private ListingFrame[] _correctAnswers = [];

    public void OnAnswers(QueryFrame query, IReadOnlyList<(int Witness, ListingFrame Answer)> answers)
    {
        _correctAnswers = [.. answers.Where(one => Facts.IsCorrect(one.Witness)).Select(one => one.Answer)];
        foreach ((int witness, ListingFrame answer) in answers.Where(one => query.Topic is not null && Facts.IsCorrect(one.Witness)))
        {
            foreach (StreamHistory stream in Streams)
            {
                if (WhyFalse(query, stream, answer.Streams.FirstOrDefault(figures => figures.Stream == stream.Id), witness) is { } why)
                {
                    Fail($"The listing of {NameOf(witness)} {why} of {stream.Id}.", witness);
                }
            }
        }
    }

    public void OnStreams(Cursor from, IReadOnlyList<StreamInfo> streams)
    {
        CheckEnd(streams.DistinctBy(stream => stream.Stream).ToDictionary(stream => stream.Stream, stream => stream.End.Value));
        foreach (StreamInfo info in streams.Where(stream => History.Find(stream.Stream) is not null))
        {
            StreamHistory stream = History.Find(info.Stream)!;
            StreamFigures[] claims = [.. _correctAnswers.Select(answer => answer.Streams.FirstOrDefault(figures => figures.Stream == info.Stream))];
            bool isTrue = info.IsEstimate
                ? info.End.Value > claims.Min(claim => claim.End.Value) || claims.Any(claim => claim.IsEstimate)
                : info.Publisher == stream.Header!.Publisher && IsAmong(info.Messages, claims.Select(claim => claim.Messages))
                    && IsAmong((long)info.Start.Value, claims.Select(claim => (long)claim.Start.Value));
            if (!isTrue || streams.Count(other => other.Stream == info.Stream) > 1)
            {
                Fail($"{NameOf(Auditor)} believes {info} from slot {from.PositionOf(info.Stream).Next} on, which correct witnesses do not support.", Auditor);
            }
        }
    }

    public void OnTopics(QueryFrame query, TopicPage page)
    {
        foreach (TopicInfo info in page.Topics)
        {
            TopicFigures[] claims = [.. _correctAnswers.Select(answer => answer.Topics.FirstOrDefault(figures => figures.Topic == info.Topic))];
            if (!IsOnPage(info.Topic) || !History.Streams.Any(stream => stream.Header!.Topic == info.Topic)
                || !IsAmong(info.Messages, claims.Select(claim => claim.Messages)) || !IsAmong(info.Bytes, claims.Select(claim => claim.Bytes))
                || !IsAmong(info.Streams, claims.Select(claim => claim.Streams)) || !IsAmong(info.Publishers, claims.Select(claim => claim.Publishers)))
            {
                Fail($"{NameOf(Auditor)} believes {info}, which correct witnesses do not support.", Auditor);
            }
        }

        // Of any n − f answers, f + 1 come from among 2f + 1 correct witnesses.
        int enough = (2 * Facts.MembersFor(Auditor).FaultyMax) + 1;
        foreach (Topic topic in History.Streams.Where(stream => EndAtBegin(stream, enough) > 0).Select(stream => stream.Header!.Topic).Distinct())
        {
            // A listing hides the directory, and the admins may take away the right to read their topics at any time.
            if (IsOnPage(topic) && Facts.Access.MayRead(Auditor, topic) && !AccessRules.IsOfDirectory(topic)
                && page.Topics.All(info => info.Topic != topic))
            {
                Fail($"The topics that {NameOf(Auditor)} lists lack '{topic}'.", Auditor);
            }
        }

        if (page.Topics.Count > query.Limit || (page.Next is { } next && string.CompareOrdinal(next, query.After) <= 0))
        {
            Fail($"{NameOf(Auditor)} got a page of {page.Topics.Count} topics that leads from '{query.After}' to '{page.Next}'.", Auditor);
        }

        bool IsOnPage(Topic topic) => topic.Name.StartsWith(query.Prefix, StringComparison.Ordinal)
            && string.CompareOrdinal(topic.Name, query.After) > 0 && (page.Next is null || string.CompareOrdinal(topic.Name, page.Next) <= 0);
    }

    private static bool IsAmong(long figure, IEnumerable<long> claims) => claims.Any(claim => claim <= figure) && claims.Any(claim => claim >= figure);

    /// <summary>A stream that is not listed has the default figures.</summary>
    private string? WhyFalse(QueryFrame query, StreamHistory stream, StreamFigures figures, int witness)
    {
        (ulong start, ulong end) = (figures.Start.Value, figures.End.Value);
        ulong cursor = Math.Min(query.Cursors.FirstOrDefault(slot => slot.Stream == stream.Id).Sequence.Value, end);
        return end < _endsAtBegin.GetValueOrDefault((stream.Id, witness)) || end > stream.End ? $"has the false end {end}"
            : query.SinceMs is not null || query.LastRanges is not null ? null
            : start < cursor || (start > cursor && !Facts.Plan.HasRetention) ? $"starts at {start}, for a reader at slot {cursor}"
            : !figures.IsEstimate && figures.Messages != History.CountBetween(stream, start, end)
                ? $"counts {figures.Messages} messages in the slots {start} to {end}"
            : null;
    }
}
