using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>Decides which streams one key may learn about: those that it may read, and its own. Witnesses see all.</summary>
/// <remarks>It remembers its answer for each topic, so use one for one request.</remarks>
internal sealed class TopicVisibility(ClusterFile cluster, PublicKey key)
{
    private readonly bool _isWitness = cluster.Committee.IndexOf(key) is not null;
    private readonly Dictionary<Topic, bool> _mayRead = []; // bound: the topics that the witness stores

    public bool MaySee(StreamHeader stream)
    {
        if (_isWitness || stream.Publisher == key)
        {
            return true;
        }

        if (!_mayRead.TryGetValue(stream.Topic, out bool mayRead))
        {
            _mayRead.Add(stream.Topic, mayRead = cluster.MayRead(stream.Topic, key));
        }

        return mayRead;
    }

    /// <summary>Evidence against a publisher names its topic. Evidence against a witness concerns every client.</summary>
    public bool MaySee(VerifiedEvidence evidence) =>
        evidence.Evidence is not PublisherEquivocation { First: var first }
        || (BatchStatement.TryParse(cluster.Committee.Cluster, first.Bytes.Span, out BatchStatement? statement, out _)
            && MaySee(statement.Header));
}
