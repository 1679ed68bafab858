using System.Text;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>A member as a change names it.</summary>
/// <param name="Index">The index, which belongs to one witness for the life of the cluster.</param>
/// <param name="Key">The key that it signs with in the new epoch.</param>
/// <param name="Address">Its address, as https://host:port. It applies only where cluster.yaml has no entry for the witness.</param>
/// <param name="Pin">The pin of its TLS key. The same holds for it.</param>
public sealed record CommitteeMember(WitnessIndex Index, PublicKey Key, string Address, Digest Pin);

/// <summary>The members of the next epoch. A change takes effect once a quorum of the present members confirm it.</summary>
public sealed class CommitteeChange
{
    private const int AddressLengthMax = 255;
    private const int HeadLength = StatementTag.Length + Digest.Length + 4 + Digest.Length;
    private const int MemberFixedLength = 1 + PublicKey.Length + Digest.Length + 1;

    private CommitteeChange(ClusterId cluster, Epoch epoch, Digest previous, CommitteeMember[]? members)
    {
        Cluster = cluster;
        Epoch = epoch;
        Previous = previous;
        Members = members ?? [];
        IsRestore = members is null;
        int membersLength = IsRestore ? 0 : 1 + Members.Sum(member => MemberFixedLength + member.Address.Length);
        byte[] bytes = new byte[HeadLength + membersLength];
        StatementWriter writer = new(bytes);
        writer.Tag(IsRestore ? StatementTag.Restore : StatementTag.Change);
        writer.Digest(cluster.Digest);
        writer.U32(epoch.Value);
        writer.Digest(previous);
        if (!IsRestore)
        {
            writer.U8(Members.Count);
        }

        foreach (CommitteeMember member in Members)
        {
            writer.U8(member.Index.Value);
            writer.PublicKey(member.Key);
            writer.Digest(member.Pin);
            writer.U8(member.Address.Length);
            writer.Bytes(Encoding.ASCII.GetBytes(member.Address));
        }

        Bytes = bytes;
        Digest = Sha256.Hash(bytes);
    }

    public ClusterId Cluster { get; }

    /// <summary>The epoch that the change begins.</summary>
    public Epoch Epoch { get; }

    /// <summary>Whether the change declares a restore from backups, which keeps the members as they are.</summary>
    public bool IsRestore { get; }

    /// <summary>The members, in index order. A restore names none.</summary>
    public IReadOnlyList<CommitteeMember> Members { get; }

    /// <summary>The hash that identifies the change. Votes sign it.</summary>
    public Digest Digest { get; }

    /// <summary>The digest of the change before, or the cluster id.</summary>
    internal Digest Previous { get; }

    internal ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>Describes a change of the present committee. <see cref="WhyNotAfter"/> says whether it is valid.</summary>
    /// <exception cref="ArgumentException">There are too many members, or an address is not printable ASCII.</exception>
    public static CommitteeChange Create(Committee present, IEnumerable<CommitteeMember> members)
    {
        ArgumentNullException.ThrowIfNull(present);
        CommitteeMember[] sorted = [.. members.OrderBy(member => member.Index)];
        return sorted.Length <= CommitteeSize.Max && sorted.All(member => IsAddress(Encoding.UTF8.GetBytes(member.Address)))
            ? new CommitteeChange(present.Cluster, new Epoch(present.Epoch.Value + 1), present.Head, sorted)
            : throw new ArgumentException($"A committee has at most {CommitteeSize.Max} members, each with an ASCII address.", nameof(members));
    }

    /// <summary>Returns a sentence that says why the change cannot follow this committee, or null if it can.</summary>
    public string? WhyNotAfter(Committee present)
    {
        ArgumentNullException.ThrowIfNull(present);
        return IsRestore ? "Witnesses do not vote on a restore. Declare it with `bft committee restore`." : WhyNotInChain(present);
    }

    /// <summary>B1: a committee has only one possible restore, so its operators cannot sign different ones.</summary>
    internal static CommitteeChange RestoreOf(Committee present) =>
        new(present.Cluster, new Epoch(present.Epoch.Value + 1), present.Head, members: null);

    internal string? WhyNotInChain(Committee present)
    {
        int proofLength = Votes.LengthOf(this, present.Size.Count);
        return Cluster != present.Cluster ? $"The proposal belongs to the cluster {Cluster}, and this is the cluster {present.Cluster}."
            : Epoch.Value <= present.Epoch.Value ? $"The proposal is stale: it is for epoch {Epoch.Value}, and the cluster is already in epoch {present.Epoch.Value}."
            : Epoch.Value > present.Epoch.Value + 1 ? $"The proposal is for epoch {Epoch.Value}, but the latest known epoch is {present.Epoch.Value}."
            : Previous != present.Head ? "The proposal follows another committee than the one that this cluster has."
            : !IsRestore && Members.Count < CommitteeSize.Min
                ? $"A committee needs at least {CommitteeSize.Min} witnesses, and the proposal leaves {Members.Count}."
            : Members.DistinctBy(member => member.Index).Count() < Members.Count ? "The proposal has one index twice."
            : Members.DistinctBy(member => member.Key).Count() < Members.Count ? "The proposal has one key twice."
            : present.Chain.Length + proofLength > Committee.ChainLengthMax ? "The cluster has had as many changes of committee as its chain can hold."
            : Members.Select(member => WhyNotMember(member, present)).FirstOrDefault(why => why is not null);
    }

    internal static CommitteeChange? Read(ref StatementReader reader)
    {
        ReadOnlySpan<byte> tag = reader.Bytes(StatementTag.Length);
        (ClusterId cluster, Epoch epoch, Digest previous) = (new(reader.Digest()), new(reader.U32()), reader.Digest());
        reader.Require(epoch != Epoch.Zero);
        if (tag.SequenceEqual(StatementTag.Restore))
        {
            return reader.IsFailed ? null : new CommitteeChange(cluster, epoch, previous, members: null);
        }

        int count = reader.U8();
        reader.Require(tag.SequenceEqual(StatementTag.Change) && count <= CommitteeSize.Max);
        List<CommitteeMember> members = [];
        while (members.Count < count && !reader.IsFailed)
        {
            (WitnessIndex index, PublicKey key, Digest pin) = (reader.Witness(), reader.PublicKey(), reader.Digest());
            ReadOnlySpan<byte> address = reader.Bytes(reader.U8());
            reader.Require(IsAddress(address) && (members.Count == 0 || members[^1].Index <= index));
            members.Add(new CommitteeMember(index, key, Encoding.ASCII.GetString(address), pin));
        }

        return reader.IsFailed ? null : new CommitteeChange(cluster, epoch, previous, [.. members]);
    }

    private static bool IsAddress(ReadOnlySpan<byte> address) =>
        address.Length is > 0 and <= AddressLengthMax && !address.ContainsAnyExceptInRange((byte)'!', (byte)'~');

    /// <summary>An index or key that has left never returns, so an old signature cannot be taken for a newcomer's.</summary>
    private static string? WhyNotMember(CommitteeMember member, Committee present) =>
        present.IndexOf(member.Key) == member.Index ? null
        : present.IndexEverOf(member.Key) is { } earlier ? $"The key of witness {member.Index} is or was the key of witness {earlier}. Make a new key."
        : !present.Set.Contains(member.Index) && present.HasUsed(member.Index) ? $"The index {member.Index} belonged to a witness that has left. Use a new index."
        : null;
}
