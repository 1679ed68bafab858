using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;

namespace Bft.Node;

/// <summary>
/// X3: finds the stored purges to which a quorum has consented, whoever the admins are by now. It reads only while a
/// peer names a purge that this witness has not made.
/// </summary>
internal sealed class PurgeOrders(BatchStore store, ISignatureScheme scheme)
{
    /// <summary>A purge of a present admin needs no search, and has usually arrived after so many ticks.</summary>
    private const int PauseTicks = 25;
    private const int WorkPerTick = 32;

    private readonly Dictionary<StreamId, DirectoryStream> _streams = []; // bound: the streams of the directory's topic
    private readonly Queue<DirectoryStream> _unread = new(); // the same
    private readonly HashSet<PurgeMark> _ordered = []; // bound: the records that D7 allows
    private int _waited;

    /// <summary>Reads on, and returns the purges that are both ordered and made by a peer.</summary>
    public PurgeMark[] OnTick(WitnessRole role)
    {
        if (!role.Purges.HasReports)
        {
            _waited = 0;
            return [];
        }

        Read(role.Committee);
        if (_unread.Count > 0 || ++_waited % PauseTicks != 0)
        {
            return [];
        }

        foreach (StreamLog log in store.StoredIn(ClusterDirectory.Topic))
        {
            _streams.TryAdd(log.Header.Id, new DirectoryStream(log, default));
        }

        _streams.Values.Where(stream => stream.HasNews).ToList().ForEach(_unread.Enqueue);
        _ordered.RemoveWhere(order => order.Counter <= store.PurgedUpTo(order.Topic));

        // The next order is made whole, so a liar cannot cause a record for each millisecond on the way to it.
        return [.. _ordered.Where(order => role.Purges.HighestReportedIn(order.Topic) > store.PurgedUpTo(order.Topic))
            .OrderBy(order => order.Counter).DistinctBy(order => order.Topic)];
    }

    private void Read(Committee chain)
    {
        for (int work = 0; work < WorkPerTick && _unread.TryPeek(out DirectoryStream? stream); work++)
        {
            if (stream.TryRead() is not var (statement, body))
            {
                _unread.Dequeue();
                continue;
            }

            PublicKey signer = statement.Header.Publisher;
            DirectoryChange? change = DirectoryChange.Read(statement, body, chain.Limits, out ReadOnlyMemory<byte> message);
            PurgeMark[] news = [.. (change?.Purges ?? []).Select(one => new PurgeMark(new Topic(one.Entry.Name), one.Version))
                .Where(purge => purge.Counter > store.PurgedUpTo(purge.Topic))];
            work += (body.Length / DirectoryChange.BodyBytesMax) + (news.Length > 0 ? chain.Size.Quorum : 0);
            if (news.Length > 0 && change!.HasConsent(chain, signer, scheme)
                && DirectoryChange.IsSigned(message.Span, signer, scheme))
            {
                _ordered.UnionWith(news);
            }
        }
    }
}
