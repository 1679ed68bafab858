using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Sim;

// A1, A2: the admin makes topics append-only, and then tries to purge them all the same.
internal sealed partial class AdminParty
{
    private void Promise(DirectoryEdit edit, ref Lot lot)
    {
        string topic = lot.Of(Cluster.Topics).Name;
        edit.SetTopic(new DirectoryTopic(topic, ["*"], ["*"]) { RetainAge = lot.Below(3) == 0 ? TimeSpan.FromSeconds(8) : null });
        edit.MakeAppendOnly(topic);
    }

    private async Task<DirectoryChange?> TryHoardPurgeAsync(DirectoryEdit edit) =>
        edit.Draft.Promises.Count > 0 && NextLot().Below(3) == 0 ? await PreparePurgeAsync(edit).ConfigureAwait(false) : null;

    private async Task TryBreakPromiseAsync(DirectoryEdit edit, DirectoryChange? hoarded)
    {
        if (edit.Draft.Promises.Count > 0)
        {
            PublishAlone(hoarded ?? await PreparePurgeAsync(edit).ConfigureAwait(false));
            Cluster.Probe("purge published after a promise (A2)", Id);

            // The witnesses must raise this counter above the purge that they have signed.
            TopicPromise fromStart = edit.Draft.Promises[0] with { Promise = edit.Draft.Promises[0].Promise with { FirstCounter = 0 } };
            await PublishAsync([await new PromiseConsents(this, edit).CollectAsync(fromStart).ConfigureAwait(false)]).ConfigureAwait(false);
        }
    }

    /// <summary>A promise may overtake a purge, which the witnesses then refuse.</summary>
    private async Task<List<Slot>> TryPublishPurgeAsync(DirectoryChange purge)
    {
        VerifiedBatch batch = PublishAlone(purge);
        long untilMs = SteadyMs + LeaseTimeoutMs;
        _unconfirmed.Add(batch.Reference.Slot);
        await Calls.UntilAsync(() => Cluster.Changes.IsReadable(batch) || SteadyMs >= untilMs).ConfigureAwait(false);
        return Cluster.Changes.IsReadable(batch) ? [batch.Reference.Slot] : throw new DirectoryException("The purge is not certified.");
    }

    /// <summary>A refused batch must not hold up the admin's later changes, so it gets a stream of its own.</summary>
    private VerifiedBatch PublishAlone(DirectoryChange purge)
    {
        Lot lot = NextLot();
        VerifiedBatch batch = Sign(purge, NewStream(ClusterDirectory.Topic, ref lot));
        SendToAll(batch);
        return batch;
    }

    private async Task<DirectoryChange> PreparePurgeAsync(DirectoryEdit edit)
    {
        DirectoryRecord purge = new(new TopicPurge(edit.Draft.Promises[0].Name), (ulong)(ClockMs + NextLot().Of([0, 3000])));
        if (_story.ClosesStreams)
        {
            await PublishAsync([new DirectoryChange("a", ClockMs, [purge with { Entry = new TopicClosing(purge.Entry.Name) }])]).ConfigureAwait(false);
        }

        return new DirectoryChange("a", ClockMs, [purge]) { Consent = await ConsentAsync(edit, [purge]).ConfigureAwait(false) };
    }
}
