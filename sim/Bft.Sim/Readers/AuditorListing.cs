using System.Buffers;
using Bft.Client;
using Bft.Protocol.Membership;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>One query to all witnesses. It stands in for the client's gRPC calls and their timeouts.</summary>
internal sealed class AuditorListing(SimulatedCluster cluster, Party auditor, QueryFrame query) : IAuditorCalls
{
    private const long TimeoutMs = 3_000;
    private const long GraceMs = 100;

    private readonly List<Connection> _calls = [];
    private readonly List<(int Witness, ListingFrame Answer)> _answers = [];
    private long? _endsAt;

    /// <summary>The valid heads, if the query asks for them.</summary>
    public List<ListedHead> Heads { get; } = [];

    public TaskCompletionSource<Listings> Result { get; } = new();

    public bool IsOver => _endsAt is { } end && (_calls.Count == 0 || auditor.SteadyMs >= end);

    private CommitteeSize Size => auditor.Known!.Size;

    public bool OnOpened(Connection connection)
    {
        bool isWanted = _calls.Contains(connection);
        if (isWanted)
        {
            cluster.Network.Send(connection, auditor, query);
        }

        return isWanted;
    }

    public void OnClosed(Connection connection) => _calls.Remove(connection);

    public void OnMessage(Connection connection, byte[] bytes)
    {
        if (!_calls.Contains(connection))
        {
            return;
        }

        ListingParts parts = (ListingParts)connection.ClientState!;
        if (!parts.TryAdd(FrameCodec.Decode<IListReply>(new ReadOnlySequence<byte>(bytes))))
        {
            auditor.ReportValidated(connection, null, "its listing is malformed");
            _calls.Remove(connection);
        }
        else if (parts.Whole is { } whole)
        {
            _calls.Remove(connection);
            if (query.HeadNonce is not null)
            {
                if (ListedHead.Verify(whole, query, auditor.Known!, new WitnessIndex(connection.Server.Identity), cluster.Scheme) is not { } head)
                {
                    return;
                }

                Heads.Add(head);
            }

            _answers.Add((connection.Server.Id, whole));
            if (_answers.Count == Size.Responsive)
            {
                _endsAt = auditor.SteadyMs + GraceMs;
            }
        }
    }

    public void OnTick()
    {
        if (_endsAt is null)
        {
            _endsAt = auditor.SteadyMs + TimeoutMs;
            _calls.AddRange(auditor.Known!.Members.Select(member => cluster.Network.Open(auditor, member.Value, ChannelKind.Listing, new ListingParts(query))));
        }
    }

    public void MoveTo(Committee newest)
    {
        _calls.Clear();
        _answers.Clear();
        Heads.Clear();
        _endsAt = null;
    }

    public void Close()
    {
        foreach (Connection call in _calls)
        {
            cluster.Network.Close(call);
        }
    }

    public void Complete()
    {
        if (_answers.Count < Size.Responsive)
        {
            Result.SetException(new TooFewAnswersException($"Only {_answers.Count} witnesses answered.", _answers.Count, isRefusal: false));
            return;
        }

        if (!cluster.Plan.HasProofs)
        {
            ((AuditorParty)auditor).Checker.OnAnswers(query, _answers);
        }

        Result.SetResult(new Listings(Size, [.. _answers.Select(one => one.Answer)]));
    }
}
