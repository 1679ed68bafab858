using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Running;
using Bft.Protocol.Model;

namespace Bft.Bench.Planning;

/// <summary>The processor time of reading stored messages while nobody publishes.</summary>
/// <param name="Bytes">The size of the bodies that were read.</param>
/// <param name="Messages">The messages in them.</param>
/// <param name="Receiver">The receiver's processor seconds.</param>
/// <param name="Witnesses">The processor seconds of all witnesses together.</param>
internal sealed record ReplayCost(double Bytes, double Messages, double Receiver, double Witnesses)
{
    private const int Replays = 3;
    private const long BytesMax = BenchCluster.RetainBytes / 4;

    private static readonly TimeSpan FillTime = TimeSpan.FromSeconds(2);

    /// <summary>Fills a new topic, and returns the median of several replays.</summary>
    public static async Task<ReplayCost> MeasureAsync(BenchCluster cluster, int size, CancellationToken cancellationToken)
    {
        Payloads payloads = new(1, size);
        Topic topic = new($"replay-{size}");
        await using LoadGroup group = await LoadGroup.OpenAsync(cluster, payloads, cancellationToken, topic: topic);
        await group.FillAsync(FillTime, BytesMax / size, cancellationToken);

        List<ReplayCost> replays = [];
        for (int replay = 0; replay < Replays; replay++)
        {
            (double ownBefore, double allBefore) = (OwnCpuSeconds(), cluster.CpuSeconds());
            await using LoadReceiver late = await LoadGroup.ReceiveAsync(group.Control, payloads, cancellationToken, topic);
            await await Task.WhenAny(late.WhenDeliveredAsync(group.Sent, cancellationToken), group.Failed);
            double own = OwnCpuSeconds() - ownBefore;
            replays.Add(new ReplayCost(group.BodyBytes, group.Sent, own, cluster.CpuSeconds() - allBefore - own));
        }

        return replays.OrderBy(one => one.Receiver + one.Witnesses).ElementAt(Replays / 2);
    }

    private static double OwnCpuSeconds() => ProcessUsage.CpuSecondsOf([Environment.ProcessId]);
}
