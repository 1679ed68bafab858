using System.Numerics;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>The members of a group, as far as the last record in each stream of its topic tells.</summary>
internal sealed class MemberList
{
    private const int GoneMax = 65_536;

    private readonly Dictionary<StreamId, LastRecord> _last = []; // bound: the streams of the group's topic
    private readonly HashSet<ulong> _gone = []; // bound: GoneMax
    private Dictionary<StreamId, DateTimeOffset?> _stored = []; // bound: the streams of the group's topic

    public void OnRecord(PublicKey sender, MessagePosition position, string subject, LogEntry entry)
    {
        if (entry.Record?.Member is not { } state)
        {
            return;
        }

        // A stream has one writer at a time, so the process that wrote it before has ended.
        if (_last.Remove(position.Stream, out LastRecord? before) && before.State.Run != state.Run)
        {
            AddGone([before.State.Run]);
        }

        AddGone(state.IsLeaving ? state.Dropped.Append(state.Run) : state.Dropped);
        if (state is { Run: not 0, IsLeaving: false })
        {
            _last[position.Stream] = new LastRecord(sender, position.Sequence, subject, state);
        }
    }

    /// <summary>Asks the witnesses when they stored the last records. Unlike the members' own times, that needs no common clock.</summary>
    public async Task AskTimesAsync(BftClient client, Topic topic, CancellationToken cancellationToken)
    {
        Cursor from = new(topic);
        foreach ((StreamId stream, LastRecord record) in _last)
        {
            from.Set(stream, new CursorPosition(record.Sequence));
        }

        IReadOnlyList<StreamInfo> streams = _last.Count == 0 ? [] : await client.GetStreamsAsync(topic, from, cancellationToken).ConfigureAwait(false);
        _stored = streams.ToDictionary(stream => stream.Stream, stream => stream.Oldest);
    }

    /// <summary>Returns the members that work on a topic. Call <see cref="AskTimesAsync"/> first.</summary>
    public IReadOnlyList<GroupMember> Of(BftClient client, string subject, TopicProgress progress)
    {
        Dictionary<ulong, int> claims = progress.Claimed.CountBy(job => progress.MarkOf(job)!.Value.Holder).ToDictionary();
        List<GroupMember> members = [];
        foreach ((StreamId stream, LastRecord last) in _last)
        {
            if (!string.Equals(last.Subject, subject, StringComparison.Ordinal) || _gone.Contains(last.State.Run))
            {
                continue;
            }

            // The witnesses have no time for a record that is newer than their count.
            DateTimeOffset now = client.Time.GetUtcNow(), heard = _stored.GetValueOrDefault(stream) ?? now;
            int jobs = claims.GetValueOrDefault(last.State.Run);
            GroupMemberState state = jobs == 0 ? GroupMemberState.Idle
                : (now - heard).TotalMilliseconds > Membership.SilenceMs ? GroupMemberState.Silent
                : GroupMemberState.Working;
            members.Add(new GroupMember
            {
                Key = last.Sender,
                Name = client.Cluster.NameOf(last.Sender),
                Stream = stream,
                State = state,
                LastHeard = heard,
                Partitions = BitOperations.PopCount(last.State.Held),
                Jobs = jobs,
            });
        }

        return [.. members.OrderBy(member => member.Name, StringComparer.Ordinal).ThenBy(member => member.Stream)];
    }

    private void AddGone(IEnumerable<ulong> runs) => _gone.UnionWith(runs.Take(GoneMax - _gone.Count));

    private sealed record LastRecord(PublicKey Sender, Sequence Sequence, string Subject, MemberState State);
}
