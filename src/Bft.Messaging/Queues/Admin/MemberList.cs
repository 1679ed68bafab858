using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>The members of a group, as far as the last records of its leaders tell.</summary>
internal sealed class MemberList
{
    private readonly Dictionary<string, LastRecord> _leaders = new(StringComparer.Ordinal); // by subject; bound: GroupLog.TopicsMax
    private readonly Dictionary<StreamId, (long Term, Roster Roster)> _rosters = []; // bound: the streams of the group's topic
    private Dictionary<StreamId, DateTimeOffset?> _stored = []; // bound: the same

    public void OnMessage(PublicKey sender, MessagePosition position, GroupMessage message, LogEntry entry)
    {
        if (entry.Roster is { } roster)
        {
            _rosters[position.Stream] = (message.Term.Own, roster);
        }
        else if (entry.Record?.Member is { } state && message.Term.Own != 0 && _leaders.Count < GroupLog.TopicsMax)
        {
            TermId term = new(message.Term.Own, state.Run);
            if (!(term < _leaders.GetValueOrDefault(message.Subject)?.Term))
            {
                _leaders[message.Subject] = new LastRecord(sender, new Slot(position.Stream, position.Sequence), term, state.IsLeaving);
            }
        }
    }

    /// <summary>Asks the witnesses when they stored the last records. Unlike the leaders' own times, that needs no common clock.</summary>
    public async Task AskTimesAsync(BftClient client, Topic topic, CancellationToken cancellationToken)
    {
        Cursor from = new(topic);
        foreach (LastRecord record in _leaders.Values)
        {
            from.Set(record.Slot.Stream, new CursorPosition(record.Slot.Sequence));
        }

        IReadOnlyList<StreamInfo> streams = _leaders.Count == 0 ? [] : await client.GetStreamsAsync(topic, from, cancellationToken).ConfigureAwait(false);
        _stored = streams.ToDictionary(stream => stream.Stream, stream => stream.Oldest);
    }

    /// <summary>Returns when the last record of a topic's leader was stored. The witnesses have no time for a very new one.</summary>
    public DateTimeOffset LastHeardIn(string subject, DateTimeOffset now) =>
        _leaders.GetValueOrDefault(subject) is { } leader ? _stored.GetValueOrDefault(leader.Slot.Stream) ?? now : now;

    /// <summary>Returns the members that work on a topic, with the leader first. Call <see cref="AskTimesAsync"/> before.</summary>
    public IReadOnlyList<GroupMember> Of(BftClient client, string subject, TopicProgress progress)
    {
        if (_leaders.GetValueOrDefault(subject) is not { HasLeft: false } leader)
        {
            return [];
        }

        DateTimeOffset now = client.Time.GetUtcNow();
        DateTimeOffset heard = LastHeardIn(subject, now);
        Dictionary<ulong, int> held = progress.Claimed.CountBy(job => progress.MarkOf(job)!.Value.Holder).ToDictionary();
        (long term, Roster roster) = _rosters.GetValueOrDefault(leader.Slot.Stream);
        IEnumerable<GroupMember> workers = term == leader.Term.Counter ? roster.Workers.Select(worker => MemberOf(worker.Run, worker.Key)) : [];
        return
        [
            MemberOf(leader.Term.Run, leader.Sender) with { IsLeader = true },
            .. workers.OrderBy(member => member.Name, StringComparer.Ordinal).ThenBy(member => member.Id, StringComparer.Ordinal),
        ];

        GroupMember MemberOf(ulong run, PublicKey key) => new()
        {
            Key = key,
            Name = client.Cluster.NameOf(key),
            Id = FormattableString.Invariant($"{run:x16}"),
            State = !held.ContainsKey(run) ? GroupMemberState.Idle
                : (now - heard).TotalMilliseconds > Workers.SilenceMs ? GroupMemberState.Silent
                : GroupMemberState.Working,
            LastHeard = heard,
            Jobs = held.GetValueOrDefault(run),
        };
    }

    private sealed record LastRecord(PublicKey Sender, Slot Slot, TermId Term, bool HasLeft);
}
