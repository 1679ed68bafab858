using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>O1: an admin's signed statement that begins an order. Its hash is the order's id.</summary>
internal sealed class OrderGenesis
{
    private readonly byte[] _statement;
    private Signature _signature;

    private OrderGenesis(ClusterId cluster, Topic topic, Charter charter, PublicKey admin)
    {
        Cluster = cluster;
        Topic = topic;
        Charter = charter;
        Admin = admin;
        _statement = new byte[StatementTag.Length + Digest.Length + 2 + topic.Length + charter.Length + PublicKey.Length];
        StatementWriter writer = new(_statement);
        writer.Tag(StatementTag.Order);
        writer.Digest(cluster.Digest);
        writer.Topic(topic);
        charter.Write(ref writer);
        writer.PublicKey(admin);
        Id = Sha256.Hash(_statement);
    }

    public Digest Id { get; }

    public ClusterId Cluster { get; }

    public Topic Topic { get; }

    public Charter Charter { get; }

    public PublicKey Admin { get; }

    public int Length => _statement.Length + Signature.Length;

    public static OrderGenesis Sign(ClusterId cluster, Topic topic, Charter charter, ISigner admin)
    {
        OrderGenesis genesis = new(cluster, topic, charter, admin.PublicKey);
        genesis._signature = admin.Sign(genesis._statement);
        return genesis;
    }

    /// <summary>Returns null if the reader has failed.</summary>
    public static OrderGenesis? Read(ref StatementReader reader)
    {
        reader.Tag(StatementTag.Order);
        ClusterId cluster = new(reader.Digest());
        Topic topic = reader.Topic();
        Charter charter = Charter.Read(ref reader);
        PublicKey admin = reader.PublicKey();
        Signature signature = reader.Signature();
        return reader.IsFailed ? null : new OrderGenesis(cluster, topic, charter, admin) { _signature = signature };
    }

    public bool IsSigned(ISignatureScheme scheme) => scheme.Verify(Admin, _statement, _signature);

    public void Write(ref StatementWriter writer)
    {
        writer.Bytes(_statement);
        writer.Signature(_signature);
    }
}
