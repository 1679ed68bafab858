using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>E1, E4: what the start of a session decides. Parties in different epochs exchange the chain, and get no call.</summary>
internal sealed class Handshakes(SimulatedCluster cluster)
{
    public bool Admits(Connection call)
    {
        WitnessParty server = (WitnessParty)call.Server;
        Committee served = server.Known;
        Committee known = call.Client.Known ?? served;
        if (server.Liar?.FalseChain(known) is { } falseChain)
        {
            Teach(call.Client, falseChain);
            return false;
        }

        if (known.Epoch == served.Epoch)
        {
            return HasStanding(call, server);
        }

        // A faulty witness may hide a change, and pretend to be in the caller's epoch.
        if (server.Liar?.Pretends() == true)
        {
            return true;
        }

        if (known.Epoch.Value < served.Epoch.Value)
        {
            Teach(call.Client, served.Chain);
        }
        else if (call.Kind == ChannelKind.Exchange)
        {
            Teach(server, known.At(new Epoch(served.Epoch.Value + 1))!.Proof!.Encode());
        }

        return false;
    }

    private static bool HasStanding(Connection call, WitnessParty server) => call.Kind switch
    {
        ChannelKind.Exchange => server.IsPeer(SimulatedCluster.IndexOf(call.Client)),
        ChannelKind.Fetch => call.Client is not WitnessParty peer
            || server.File.StandingOf(peer.Index) is WitnessStanding.Member or WitnessStanding.Follower,
        _ => server.File.StandingOf(server.Index) == WitnessStanding.Member,
    };

    private void Teach(Party party, ReadOnlyMemory<byte> chain) => party.Act(party.Life, () =>
    {
        if (party.Known is { } known && known.TryFollow(chain.Span, cluster.Scheme, out Committee? newest, out _) && newest != known)
        {
            party.Adopt(newest);
        }
    });
}
