using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>A correct admin, which hosts the client's own <see cref="AdminCommand"/>.</summary>
/// <remarks>
/// Some commands are interrupted at a random moment. One may fail when its change has reached a single witness, and that
/// change is finished after a later command. The lease is not renewed, so slow commands lose it.
/// </remarks>
internal sealed partial class AdminParty(SimulatedCluster cluster, int id, string name, bool isRemoved)
    : CommandingAdmin(cluster, id, name), IAdminHost
{
    private const int AskEveryMs = 300;

    private readonly DirectoryState _state = new(cluster.Cluster, cluster.Committee.Limits, cluster.Scheme);
    private readonly List<Slot> _unconfirmed = [];
    private ClusterFile _settings = null!;
    private CommandStory _story = null!;
    private Task? _command;
    private VerifiedBatch? _abandoned;
    private Topic? _doomed;
    private int _left = cluster.Plan.AdminCommands;
    private long _askAt;

    public override bool IsDone => _left == 0 && _command is null;

    public ClusterFile Settings => _settings.Committee == Known ? _settings : _settings = _settings.With(Known);

    public IReadOnlyList<Slot> Tips => [.. _state.TipsOf("a")];

    private bool IsLeaving => _left == 0 && isRemoved;

    /// <summary>Adds a command that purges a topic. It may fail like any other.</summary>
    public void Purge(Topic topic)
    {
        _doomed = topic;
        _left++;
    }

    public async Task RefreshAsync(bool hasPublished)
    {
        ChangeLedger changes = Cluster.Changes;
        VerifiedBatch[] complete = [.. changes.Batches.Where(batch => changes.Completed.Exists(one => one.Slot == batch.Reference.Slot))];
        await Calls.UntilAsync(() => complete.All(changes.IsReadable)).ConfigureAwait(false);
        Read();
        if (!hasPublished)
        {
            _story.Read = Tips;
            _story.LastPublished.Clear();
        }
    }

    /// <summary>No topic of a mailbox has messages, and the other purges name their topics.</summary>
    public Task<TopicInfo[]> FindAsync(DirectoryEdit edit, IEnumerable<PurgeRequest> purges) => Task.FromResult<TopicInfo[]>([]);

    public async Task<IReadOnlyDictionary<WitnessIndex, DirectoryAnswer>> AskAsync(DirectoryQuestion question, DirectoryRecord[] records)
    {
        foreach (Topic topic in question.Topics)
        {
            Cluster.Checks.ForEach(check => check.OnPurgeBegun(Id, topic));
            World.PauseReaders(topic, NextLot());
        }

        IReadOnlyDictionary<WitnessIndex, DirectoryAnswer> answers = await AskMembersAsync(question, records).ConfigureAwait(false);
        ReportComplete([.. _unconfirmed.Intersect(question.Tips)]);
        return answers;
    }

    public Task<PurgeConsent> ConsentAsync(DirectoryEdit edit, List<DirectoryRecord> purges) =>
        CollectConsentAsync("a", purges, Cluster.Plan.HasProofs || !_story.ClosesStreams ? SteadyMs + LeaseTimeoutMs : long.MaxValue);

    public async Task<List<Slot>> PublishAsync(List<DirectoryChange> changes)
    {
        Lot lot = NextLot();
        bool isClosing = changes[0].Records[0].Entry is TopicClosing;
        if (isClosing && !_story.ClosesStreams)
        {
            return [];
        }

        if (_abandoned is null && _left > 0 && lot.Below(5) == 0)
        {
            _abandoned = Sign(changes[0], NewStream(ClusterDirectory.Topic, ref lot));
            _story.Published.Add(_abandoned.Reference.Slot);
            Send(lot.Of(Known.Members).Value, FrameOf(_abandoned));
            throw new OperationCanceledException("The change has reached one witness.");
        }

        if (Cluster.Plan.HasProofs && changes[0].Records[0].Entry is TopicPurge)
        {
            return await TryPublishPurgeAsync(changes.Single()).ConfigureAwait(false);
        }

        List<Slot> slots = changes.ConvertAll(change => Publish(change));
        _story.Published.AddRange(slots);

        // What the admin tries after its command is no part of that, and needs no lease.
        _story.LastPublished.AddRange(_story.HasSucceeded ? [] : slots);
        _unconfirmed.AddRange(slots);
        if (IsLeaving && !isClosing)
        {
            throw new OperationCanceledException("The last change races with the removal of its key.");
        }

        await Calls.UntilAsync(() => AreChangesStored).ConfigureAwait(false);
        return slots;
    }

    protected override void OnTick()
    {
        if (IsDone)
        {
            return;
        }

        base.OnTick();
        if (_command is null)
        {
            if (IsTurn(2 * Cluster.Plan.AdminCommands, out Lot lot) || Cluster.IsHealed)
            {
                Begin(ref lot);
            }
        }
        else if (_command.IsCompleted)
        {
            // An exception that no command should throw is thrown again here, and fails the run.
            _command.GetAwaiter().GetResult();
            _command = null;
        }
        else if (!Cluster.IsHealed && IsTurn(1, out _))
        {
            Calls.Cancel();
        }
        else
        {
            if (SteadyMs >= _askAt)
            {
                _askAt = SteadyMs + AskEveryMs;
                ResendChanges();
                Calls.Repeat();
            }

            Calls.Continue();
        }
    }

    private void Begin(ref Lot lot)
    {
        Read();
        DirectoryEdit edit = new(Settings, Key, Cluster.Scheme);
        try
        {
            Edit(edit, ref lot);
            edit.Records.ToRecords();
        }
        catch (DirectoryException)
        {
            return;
        }

        _left--;
        TakeTicket();
        _story = new CommandStory(Id, Cluster.Now, ClosesStreams: lot.Below(6) > 0);
        _command = RunAsync(edit);
    }

    private async Task RunAsync(DirectoryEdit edit)
    {
        try
        {
            DirectoryChange? hoarded = await TryHoardPurgeAsync(edit).ConfigureAwait(false);
            await new AdminCommand(this, edit).RunAsync().ConfigureAwait(false);
            _story.HasSucceeded = true;
            Cluster.Probe("command succeeds (D10)", Id);
            ReportComplete([.. _unconfirmed]);
            await TryBreakPromiseAsync(edit, hoarded).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is DirectoryException or OperationCanceledException)
        {
            Cluster.Simulation.Note(TraceKind.Note, Id, $"the command fails: {failure.Message}");
        }

        _unconfirmed.Clear();
        Cluster.Checks.ForEach(check => check.OnCommandEnded(_story));
        ReleaseLease();
        if (IsLeaving)
        {
            World.RemoveAdmin(this);
        }
        else if (_story.HasSucceeded && _abandoned is not null && !Cluster.Changes.IsReadable(_abandoned))
        {
            Cluster.Probe("failed command's change sent again (D1)", Id);
            SendToAll(_abandoned);
        }
    }

    private void Edit(DirectoryEdit edit, ref Lot lot)
    {
        DirectoryClient client = World.Clients[lot.Of([0, 0, 1, 1, 2, 2, 4, 5])];
        if (_doomed is { } doomed)
        {
            _doomed = null;
            edit.PurgeTopic(doomed.Name);
        }
        else if (Cluster.Plan.HasConsumers)
        {
            NameConsumers(edit, ref lot);
        }
        else if (Cluster.Plan.HasProofs && lot.Below(2) == 0)
        {
            Promise(edit, ref lot);
        }
        else if (Cluster.Plan.HasPurges && lot.Below(3) < (isRemoved && _left == 1 ? 2 : 1))
        {
            edit.PurgeTopic(lot.Below(5) == 0 ? "a/0" : lot.Of(Cluster.Topics).Name);
        }
        else if (edit.Cluster.Directory.EntriesOf("a")?.Version is null or 0)
        {
            edit.AddClient(World.Clients[0]);
            edit.AddClient(World.Clients[2]);
            DirectoryTopic all = new("a/*", ["*@a"], [lot.Of(["*", "m0"])]);
            edit.SetTopic(Cluster.Plan.HasHostileOrganisation ? all with { Publishers = ["*"], RetainBytes = DirectoryWorld.TopicBytes } : all);
        }
        else if (lot.Below(4) == 0)
        {
            string[] names = ["*", "*@a", "*@b", "m0", "m1"];
            edit.SetTopic(new DirectoryTopic(lot.Of(["a/0", "a/1", "a/*"]), [lot.Of(names)], [lot.Of(names)]));
        }
        else if (lot.Below(8) == 0)
        {
            edit.RemoveTopic(lot.Of(["a/0", "a/1"]), keepMessages: true);
        }
        else if (lot.Below(8) == 0)
        {
            edit.Adopt();
        }
        else if (edit.FindClient(client.Name) is not { } present)
        {
            edit.AddClient(client);
        }
        else if (present.Key != client.Key)
        {
            edit.RotateClient(client);
        }
        else
        {
            edit.RemoveClient(client.Name);
        }
    }

    private void NameConsumers(DirectoryEdit edit, ref Lot lot)
    {
        foreach (DirectoryClient consumer in World.Consumers.Where(one => edit.FindClient(one.Name) is null))
        {
            edit.AddClient(consumer);
        }

        DirectoryTopic topic = new(lot.Of(Cluster.Topics).Name, ["*"], ["*"])
        {
            RetainBytes = Cluster.Plan.RetainBytes > 0 && lot.Below(3) > 0 ? Cluster.Plan.RetainBytes : null,
            RetainAge = lot.Below(4) == 0 ? TimeSpan.FromSeconds(1) : null,
        };
        edit.SetTopic(topic);
        edit.KeepUntilDone(topic.Name, World.Consumers.Take(lot.Of([1, 2, 2])).Select(consumer => consumer.Name));
    }

    private void ReportComplete(Slot[] changes)
    {
        foreach (Slot change in changes)
        {
            _unconfirmed.Remove(change);
            Cluster.Checks.ForEach(check => check.OnChangeComplete(Id, change));
        }
    }

    /// <summary>Stands in for a subscription, and reads what enough witnesses store.</summary>
    private void Read()
    {
        ClusterFile file = Cluster.Files[0].WithOrganisations(World.Agreed);
        _state.Use(file.Ownership);
        foreach (VerifiedBatch batch in Cluster.Changes.Batches)
        {
            if (batch.Sequence >= _state.NextOf(batch.Statement.Statement.Header) && Cluster.Changes.IsReadable(batch))
            {
                _state.Read(batch.Statement.Statement, batch.Body, Known, out _);
            }
        }

        _settings = file.With(_state.Evaluate());
        Cluster.OnRules(this, World.Agreed, [.. _state.Tips], _settings);
    }
}
