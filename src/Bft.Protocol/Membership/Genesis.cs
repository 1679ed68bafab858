using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>
/// The settings that define a cluster: name, nonce, witness keys and limits. Their hash is the cluster id.
/// </summary>
internal sealed class Genesis
{
    /// <summary>The length of the nonce, in bytes.</summary>
    public const int NonceLength = 32;

    /// <summary>The maximum length of the name, in bytes of UTF-8.</summary>
    public const int NameLengthMax = Topic.LengthMax;

    private readonly PublicKey[] _witnesses;

    /// <exception cref="ArgumentException">
    /// The name, nonce, limits or number of witnesses is invalid, or two witnesses have the same key.
    /// </exception>
    public Genesis(string name, ReadOnlySpan<byte> nonce, IEnumerable<PublicKey> witnesses, ClusterLimits limits)
    {
        ArgumentNullException.ThrowIfNull(limits);
        if (Topic.WhyIllegal(name) is not null)
        {
            throw new ArgumentException("A cluster name must be 1 to 255 bytes long, with no control characters.", nameof(name));
        }

        if (nonce.Length != NonceLength)
        {
            throw new ArgumentException($"The nonce must be {NonceLength} bytes long.", nameof(nonce));
        }

        _witnesses = [.. witnesses];
        if (_witnesses.Length is < CommitteeSize.Min or > CommitteeSize.Max)
        {
            throw new ArgumentException($"A cluster must have {CommitteeSize.Min} to {CommitteeSize.Max} witnesses.", nameof(witnesses));
        }

        // One party with two votes would be two of the f.
        if (new SortedSet<PublicKey>(_witnesses).Count != _witnesses.Length)
        {
            throw new ArgumentException("Each witness must have a different key.", nameof(witnesses));
        }

        if (limits.WhyIllegal() is { } reason)
        {
            throw new ArgumentException(reason, nameof(limits));
        }

        Name = name;
        Limits = limits;
        Cluster = IdOf(nonce);
    }

    public string Name { get; }

    public ClusterLimits Limits { get; }

    public ClusterId Cluster { get; }

    public Committee Committee => new(Cluster, Epoch.Zero, _witnesses, Limits);

    private ClusterId IdOf(ReadOnlySpan<byte> nonce)
    {
        byte[] bytes = new byte[StatementTag.Length + 2 + NameLengthMax + NonceLength + 1 + (_witnesses.Length * PublicKey.Length) + (5 * 4) + 8];
        StatementWriter writer = new(bytes);
        writer.Tag(StatementTag.Genesis);
        writer.Topic(new Topic(Name));
        writer.Bytes(nonce);
        writer.U8(_witnesses.Length);
        foreach (PublicKey key in _witnesses)
        {
            writer.PublicKey(key);
        }

        writer.U32((uint)Limits.BatchBytesMax);
        writer.U32((uint)Limits.MessageBytesMax);
        writer.U32((uint)Limits.MessageCountMax);
        writer.U32((uint)Limits.TableBytesMax);
        writer.U32((uint)Limits.WindowSlots);
        writer.U64((ulong)Limits.WindowBytes);
        return new ClusterId(Sha256.Hash(writer.Written));
    }
}
