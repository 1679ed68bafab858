using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>The only admin of an organisation. It hosts the client's own <see cref="AdminCommand"/>, through changes and restores.</summary>
/// <remarks>A restore ends its command, and so does chance during the chaos. It then confirms the directory from its own copy (B8).</remarks>
internal abstract class OwnerParty(SimulatedCluster cluster, int id, string name, string organisation)
    : CommandingAdmin(cluster, id, name), IAdminHost
{
    private const int AskEveryMs = 200;

    private readonly List<Slot> _unconfirmed = [];
    private readonly List<VerifiedBatch> _alone = [];
    private ClusterFile _settings = null!;
    private Task? _command;
    private long _askAt;
    private int _restingIn = -1; // the era in which it last found nothing to do

    public override bool IsDone => _command is null && _restingIn == Cluster.Era;

    public string? LastFailure { get; private set; }

    public ClusterFile Settings => _settings.Committee == Known ? _settings : _settings = _settings.With(Known);

    public IReadOnlyList<Slot> Tips { get; private set; } = [];

    protected CombinedWorld Combined => Cluster.Combined!;

    /// <summary>The commands that it still wants to give, beside those that it must.</summary>
    protected int Left { get; set; } = cluster.Plan.AdminCommands;

    public override void Adopt(Committee newest)
    {
        bool isRestored = newest.Restores.Count > Known.Restores.Count;
        base.Adopt(newest);
        if (isRestored)
        {
            _alone.Clear();
            LeaveStream();
            Interrupt();
        }
    }

    public async Task RefreshAsync(bool hasPublished)
    {
        if (!hasPublished)
        {
            // E10: a subscription finds the directory's end only at members that have taken over.
            await AskMembersAsync(new DirectoryQuestion([], []), []).ConfigureAwait(false);
        }

        ChangeLedger changes = Cluster.Changes;
        VerifiedBatch[] complete = [.. changes.Batches.Where(batch => changes.Completed.Exists(
            one => one.Slot == batch.Reference.Slot && one.Admin == Id && Cluster.EraOf(one.Epoch) == Cluster.Era))];
        await Calls.UntilAsync(() => AreChangesStored && complete.All(changes.IsReadable)).ConfigureAwait(false);
        Read();
    }

    /// <summary>Stands in for a listing of topics.</summary>
    public Task<TopicInfo[]> FindAsync(DirectoryEdit edit, IEnumerable<PurgeRequest> purges) => Task.FromResult<TopicInfo[]>(
        [.. Cluster.Topics.Where(topic => purges.Any(purge => purge.Pattern == topic.Name))
            .Select(topic => new TopicInfo(topic, 1, 1, 1, 1, default, IsEstimate: true))]);

    public async Task<IReadOnlyDictionary<WitnessIndex, DirectoryAnswer>> AskAsync(DirectoryQuestion question, DirectoryRecord[] records)
    {
        IReadOnlyDictionary<WitnessIndex, DirectoryAnswer> answers = await AskMembersAsync(question, records).ConfigureAwait(false);
        foreach (Slot change in _unconfirmed.Intersect(question.Tips).ToArray())
        {
            _unconfirmed.Remove(change);
            Cluster.Checks.ForEach(check => check.OnChangeComplete(Id, change));
        }

        return answers;
    }

    public Task<PurgeConsent> ConsentAsync(DirectoryEdit edit, List<DirectoryRecord> purges) =>
        CollectConsentAsync(organisation, purges, SteadyMs + LeaseTimeoutMs);

    public async Task<List<Slot>> PublishAsync(List<DirectoryChange> changes)
    {
        List<Slot> slots;
        if (changes is [{ Records: [{ Entry: TopicPurge }, ..] } purge])
        {
            // The witnesses refuse a purge that a promise has overtaken.
            VerifiedBatch batch = PublishAlone(purge);
            long untilMs = SteadyMs + LeaseTimeoutMs;
            await Calls.UntilAsync(() => Cluster.Changes.IsReadable(batch) || SteadyMs >= untilMs).ConfigureAwait(false);
            slots = Cluster.Changes.IsReadable(batch) ? [batch.Reference.Slot] : throw new DirectoryException("The purge is not certified.");
        }
        else
        {
            slots = changes.ConvertAll(change => Publish(change));
            await Calls.UntilAsync(() => AreChangesStored).ConfigureAwait(false);
        }

        // B8: its copy has every change that is complete.
        Combined.Directory.Read();
        _unconfirmed.AddRange(slots);
        return slots;
    }

    /// <summary>Adds what the directory lacks and must have. Returns false if there is nothing.</summary>
    protected abstract bool TryRepair(DirectoryEdit edit);

    /// <summary>Returns its next command.</summary>
    protected abstract Task CommandAsync(DirectoryEdit edit, Lot lot);

    protected async Task ApplyAsync(DirectoryEdit edit)
    {
        TakeTicket();
        await new AdminCommand(this, edit).RunAsync().ConfigureAwait(false);
        Cluster.Probe("command succeeds (D10)", Id);
    }

    /// <summary>A refused batch must not hold up later changes, so it gets a stream of its own.</summary>
    protected VerifiedBatch PublishAlone(DirectoryChange change)
    {
        Lot lot = NextLot();
        _alone.Add(Sign(change, NewStream(ClusterDirectory.Topic, ref lot)));
        SendToAll(_alone[^1]);
        return _alone[^1];
    }

    protected DirectoryTopic NewEntry(Topic topic, ref Lot lot) => new(topic.Name, ["*"], ["*"])
    {
        RetainBytes = Cluster.Plan.RetainBytes > 0 && lot.Below(3) > 0 ? Cluster.Plan.RetainBytes : null,
        RetainAge = lot.Below(4) == 0 ? TimeSpan.FromSeconds(2) : null,
    };

    protected override void OnTick()
    {
        if (Known.Restores.Count < Cluster.Era)
        {
            // The operators tell the admins of a restore.
            Adopt(Cluster.Operators.Newest);
        }

        if (IsDone)
        {
            return;
        }

        base.OnTick();
        if (_command is null)
        {
            Begin();
        }
        else if (_command.IsCompleted)
        {
            End(_command);
        }
        else if (!Cluster.IsHealed && IsTurn(1, out _))
        {
            Interrupt();
        }
        else
        {
            Repeat();
            Calls.Continue();
        }
    }

    private void Begin()
    {
        bool isTurn = IsTurn(3 * Cluster.Plan.AdminCommands, out Lot lot) || Cluster.IsHealed;
        Read();
        DirectoryEdit edit = new(Settings, Key, Cluster.Scheme) { Signer = Cluster.SignerOf(this), ClockMs = ClockMs };
        if (Settings.Rules.IsWaiting(organisation))
        {
            _command = isTurn ? RunAsync(ConfirmAsync) : null;
        }
        else if (TryRepair(edit))
        {
            _command = RunAsync(() => ApplyAsync(edit));
        }
        else if (Left == 0)
        {
            _restingIn = Cluster.Era;
        }
        else if (isTurn)
        {
            Left--;
            _command = RunAsync(() => CommandAsync(edit, lot));
        }
    }

    private async Task ConfirmAsync()
    {
        await RefreshAsync(hasPublished: false).ConfigureAwait(false);
        DirectoryEdit edit = new(Settings, Key, Cluster.Scheme);
        edit.Confirm(Combined.Directory.Earlier);
        foreach (DirectoryTopic closed in edit.Changes.OfType<DirectoryTopic>().Where(entry => entry.Publishers is []).ToArray())
        {
            // The confirmation closes a topic whose purge is lost, and this owner wants its publishers to go on.
            edit.SetTopic(closed with { Publishers = ["*"], Readers = ["*"] });
        }

        await ApplyAsync(edit).ConfigureAwait(false);
        Cluster.Probe(ProbeNames.RestoreConfirmed, Id);
    }

    private async Task RunAsync(Func<Task> command)
    {
        try
        {
            LastFailure = null;
            await command().ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is DirectoryException or OperationCanceledException)
        {
            LastFailure = failure.Message;
            Cluster.Simulation.Note(TraceKind.Note, Id, $"the command fails: {failure.Message}");
        }

        _unconfirmed.Clear();
        _alone.Clear();
        ReleaseLease();
    }

    /// <summary>The checkers take an admin for Byzantine, so they must be told of an exception that no command should throw.</summary>
    private void End(Task command)
    {
        _command = null;
        if (command.Exception?.InnerException is { } fault)
        {
            Cluster.Checks.ForEach(check => check.OnThrew(Id, fault));
        }
    }

    private void Interrupt()
    {
        if (_command is { IsCompleted: false })
        {
            Calls.Cancel();
        }
    }

    private void Repeat()
    {
        if (SteadyMs < _askAt)
        {
            return;
        }

        _askAt = SteadyMs + AskEveryMs;
        ResendChanges();
        _alone.RemoveAll(Cluster.Changes.IsReadable);
        _alone.ForEach(SendToAll);
        Calls.Repeat();
    }

    private void Read()
    {
        _settings = Combined.Directory.Read();
        Tips = [.. Combined.Directory.State.TipsOf(organisation)];
    }
}
