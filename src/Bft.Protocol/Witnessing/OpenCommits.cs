using System.Diagnostics.CodeAnalysis;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>The group commits that are not durable yet: the sealed ones, and the one that takes new records.</summary>
internal sealed class OpenCommits
{
    private readonly Queue<(Mark Mark, CommitGroup Group)> _sealed = new();

    public CommitGroup Open { get; private set; } = new();

    public IEnumerable<CommitGroup> All => _sealed.Select(commit => commit.Group).Append(Open);

    public void Seal(Mark mark)
    {
        _sealed.Enqueue((mark, Open));
        Open = new CommitGroup();
    }

    /// <summary>Takes the oldest sealed commit, if its mark is durable.</summary>
    public bool TryTake(Mark durable, [NotNullWhen(true)] out CommitGroup? group)
    {
        group = _sealed.TryPeek(out (Mark Mark, CommitGroup Group) next) && next.Mark <= durable ? _sealed.Dequeue().Group : null;
        return group is not null;
    }
}
