using Bft.Protocol.Membership;

namespace Bft.Sim.Gateways;

/// <summary>What the witnesses of a run of gateways do at present. The first f of them may be liars.</summary>
internal sealed class ModelWitnesses(GatewaysRun run, CommitteeSize size, int liars)
{
    private readonly long[] _lagsUntil = new long[size.Count];
    private readonly long[][] _silentUntil = [.. Enumerable.Range(0, GatewaysRun.PlacesMax).Select(_ => new long[size.Count])];
    private readonly bool[] _isFlattered = new bool[GatewaysRun.PlacesMax]; // the liars say that they store everything

    public CommitteeSize Size => size;

    public bool IsLiar(int witness) => witness < liars;

    public bool Lags(int witness) => run.NowMs < _lagsUntil[witness];

    public bool Answers(int reader, int witness) => run.NowMs >= _silentUntil[reader][witness];

    public int CountHolders(int reader, int[] stored, int batch)
    {
        int holders = _isFlattered[reader] ? liars : 0;
        for (int witness = liars; witness < size.Count; witness++)
        {
            holders += stored[witness] > batch && Answers(reader, witness) ? 1 : 0;
        }

        return holders;
    }

    public void Step()
    {
        Random random = run.Random;
        int reader = random.Next(GatewaysRun.PlacesMax);
        if (random.Next(20) == 0)
        {
            _isFlattered[reader] = random.Next(4) > 0;
        }

        if (!run.IsFaultDue())
        {
            return;
        }

        // One correct witness is ahead of the others, and some reader cannot hear it.
        long until = run.FaultEnd(12_000);
        int ahead = random.Next(liars, size.Count);
        bool doOthersLag = random.Next(2) == 0;
        for (int witness = liars; witness < size.Count; witness++)
        {
            if (witness != ahead && (doOthersLag || random.Next(4) == 0))
            {
                _lagsUntil[witness] = until;
            }
        }

        _silentUntil[reader][ahead] = run.FaultEnd(12_000);
    }
}
