using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>H2: makes a true export with the client's own steps. Then it forges files that lack something, with the liars' heads.</summary>
internal sealed class AuditorExport(SimulatedCluster cluster, AuditorParty auditor, Topic topic) : IExportHost
{
    private const int Forgeries = 3;

    private readonly Proofs _checker = cluster.Checks.OfType<Proofs>().Single();
    private readonly BatchVerifier _bodies = new(cluster.Cluster, cluster.Committee.Limits, cluster.Scheme);
    private readonly List<ReceivedBatch> _batches = [];
    private HeadRound? _first;

    public Committee Committee => auditor.Known;

    public async Task RunAsync(Lot lot)
    {
        cluster.Simulation.Note(TraceKind.Note, auditor.Id, $"exports {topic}");
        _checker.OnExportBegun(topic);
        using MemoryStream file = new();
        ExportRun run = new(this, WriterOf(file), topic);
        ExportFacts facts = await run.RunAsync(new SubscriptionOptions { UntilEnd = true }, withHeads: true).ConfigureAwait(false);
        ProofVerdict announced = facts.Judge();
        ProofVerdict verdict = Verify(file);
        if (verdict.Summary != announced.Summary)
        {
            _checker.OnTrueExportRejected($"Its exporter says: {announced} The verifier says: {verdict}");
        }

        if (verdict.Reasons.Intersect([PartialReason.NoHeads, PartialReason.Unconfirmed]).Any())
        {
            // Only an export with heads counts as one of those that are due after the healing.
            throw new TooFewAnswersException("The export has no heads.", 0, isRefusal: false);
        }

        cluster.Probe("export proven complete (H2)", auditor.Id);
        for (int i = 0; i < Forgeries && _batches.Count > 0; i++)
        {
            Forge(_first!, ref lot);
        }
    }

    public async Task<HeadRound?> TryGetHeadsAsync()
    {
        AuditorListing listing = new(cluster, auditor, ListedHead.QueryFor(topic, Sha256.Hash(BitConverter.GetBytes(cluster.Now))));
        try
        {
            await auditor.Begin(listing).Result.Task.ConfigureAwait(false);
        }
        catch (TooFewAnswersException)
        {
            return null;
        }

        HeadRound round = new(auditor.Known, listing.Heads);
        _first ??= round;
        foreach (CredibleStream stream in round.Streams)
        {
            _checker.OnDemanded(stream.Header, stream.Due.Value);
        }

        return round.WithoutOutliers();
    }

    public async Task<Cursor> ReadAsync(SubscriptionOptions options, Action<DeliveredBatch> onBatch)
    {
        options = (await new HistoryQueries(auditor).ResolveAsync(topic, options, saved: null, CancellationToken.None).ConfigureAwait(false)).Options;
        int first = _batches.Count;
        await auditor.ReadAsync(topic, options, Keep, CancellationToken.None).ConfigureAwait(false);
        foreach (ReceivedBatch batch in _batches.Skip(first))
        {
            onBatch(new DeliveredBatch(batch, 0, isRedelivery: false, cluster.Committee.Limits));
        }

        return options.Until!;
    }

    private void Keep(DeliveredBatch batch)
    {
        _bodies.TryVerifyBody(batch.Covered.Batch.Statement, batch.Covered.Batch.Body.ToArray(), null, out VerifiedBatch? copy, out _);
        _batches.Add(batch.Covered with { Batch = copy! });
    }

    /// <summary>Leaves out the beginning or the end of one stream, which may be all of it.</summary>
    private void Forge(HeadRound all, ref Lot lot)
    {
        Slot cut = lot.Of(_batches).Batch.Reference.Slot;
        bool keepsEnd = lot.Below(3) == 0;
        using MemoryStream file = new();
        ExportWriter writer = WriterOf(file);
        _batches.FindAll(one => IsKept(one.Batch.Reference)).ForEach(writer.Write);
        IEnumerable<ListedHead> helpful = all.Heads.OrderBy(one => cluster.IsCorrect(one.Head.Witness.Value))
            .ThenBy(one => Array.Find(one.Entries, entry => entry.Id == cut.Stream)?.End);
        writer.Write(new HeadRound(all.Committee, helpful.Take(all.Committee.Size.Responsive)), isComplete: true);
        writer.Complete();
        if (Verify(file).Kind == VerdictKind.Invalid)
        {
            cluster.Probe("shortened export rejected (H2)", auditor.Id);
        }

        bool IsKept(BatchRef batch) => batch.Stream != cut.Stream || (keepsEnd ? batch.Sequence > cut.Sequence : batch.Sequence < cut.Sequence);
    }

    private ExportWriter WriterOf(Stream file) => new(file, cluster.Cluster, topic) { Scheme = cluster.Scheme };

    private ProofVerdict Verify(MemoryStream file)
    {
        file.Position = 0;
        HashSet<Slot> slots = [];
        ProofVerifier verifier = new(cluster.Committee, cluster.Scheme)
        {
            Topic = topic.Name,
            OnBatch = batch => slots.Add(batch.Covered.Batch.Reference.Slot),
        };
        ProofVerdict verdict = verifier.Verify(file);
        if (verdict.Export?.Completeness is { } proven)
        {
            _checker.OnCalledComplete(slots, proven.Committee.Epoch.Value, proven.PurgedUpTo, proven.Promise);
        }

        return verdict;
    }
}
