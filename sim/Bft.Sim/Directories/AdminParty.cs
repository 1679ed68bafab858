using System.Buffers;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A correct admin. It takes the steps of <c>ClientDirectory.ApplyAsync</c> with the product's own parts.</summary>
internal sealed class AdminParty(SimulatedCluster cluster, int id, string name, bool isRemoved)
    : DirectoryParty(cluster, id, name)
{
    private const int AskEveryMs = 300;

    private readonly DirectoryState _state = new(cluster.Cluster, cluster.Committee.Limits, cluster.Scheme);
    private readonly SortedDictionary<int, DirectoryAnswer> _answers = [];
    private Committee _known = cluster.Committee;
    private Question? _question;
    private int _left = cluster.Plan.AdminCommands;
    private long _askAt;

    public override Committee Known => _known;

    public bool IsDone => _left == 0 && _question is null;

    private bool IsLeaving => _left == 0 && isRemoved;

    public override void Adopt(Committee newest)
    {
        _known = newest;
        _answers.Clear();
        _question = _question is null ? null : _question with { Frame = _question.Frame with { } };
        Cluster.Network.CloseAllOf(this);
    }

    public override void OnMessage(Connection connection, byte[] bytes)
    {
        if (_question is not { } question || !ReferenceEquals(connection.ClientState, question.Frame)
            || FrameCodec.Decode<IStatusReply>(new ReadOnlySequence<byte>(bytes)) is not DirectoryFrame frame
            || DirectoryAnswer.Parse(frame.Message.Span) is not { HasApplied: true } answer
            || !answer.Allows(Key, question.Records))
        {
            return;
        }

        if (question.IsForConsent && (answer.Consent is not { } signature || !PurgeConsent.IsGiven(
            _known, PurgeConsent.Statement(_known, Key, "a", question.Records),
            new WitnessIndex(connection.Server.Identity), signature, Cluster.Scheme)))
        {
            return;
        }

        _answers[connection.Server.Identity] = answer;
        if (_answers.Count == _known.Size.Responsive)
        {
            _question = null;
            question.Then();
        }
    }

    protected override void OnTick()
    {
        if (IsDone)
        {
            return;
        }

        base.OnTick();
        if (_question is null && (IsTurn(2 * Cluster.Plan.AdminCommands, out Lot lot) || Cluster.IsHealed))
        {
            Command(ref lot);
        }
        else if (_question is not null && SteadyMs >= _askAt)
        {
            _askAt = SteadyMs + AskEveryMs;
            ResendChanges();
            foreach (WitnessIndex witness in _known.Members.Where(member => !_answers.ContainsKey(member.Value)))
            {
                Ask(witness.Value, ChannelKind.Directory, _question.Frame);
            }
        }
    }

    private void Command(ref Lot lot)
    {
        DirectoryEdit edit = new(Refresh(), Key, Cluster.Scheme);
        DirectoryRecord[] records;
        try
        {
            Edit(edit, ref lot);
            records = edit.ToRecords(ClockMs);
        }
        catch (DirectoryException)
        {
            return;
        }

        _left--;
        if (edit.NamedPurges is [var topic])
        {
            Cluster.Checks.ForEach(check => check.OnPurgeBegun(Id, topic));
            Await(new DirectoryQuestion([], [topic]), [], () => Close(edit, topic));
        }
        else if (records.Length > 0 || IsLeaving)
        {
            Apply(edit, records);
        }
    }

    private void Edit(DirectoryEdit edit, ref Lot lot)
    {
        DirectoryClient client = World.Clients[lot.Of([0, 0, 1, 1, 2, 2, 4, 5])];
        if (Cluster.Plan.HasPurges && lot.Below(3) < (isRemoved && _left == 1 ? 2 : 1))
        {
            edit.PurgeTopic(lot.Below(5) == 0 ? "a/0" : lot.Of(Cluster.Topics).Name);
        }
        else if (edit.Cluster.Directory.EntriesOf("a")?.Version is null or 0)
        {
            edit.AddClient(World.Clients[0]);
            edit.AddClient(World.Clients[2]);
            edit.SetTopic(new DirectoryTopic("a/*", ["*@a"], [lot.Of(["*", "m0"])]));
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

    private void Close(DirectoryEdit edit, Topic topic)
    {
        ulong counter = DirectoryAnswer.CounterOf(0, _answers.Values, _known.Size);
        if (NextLot().Below(2) == 0)
        {
            // An admin of 0.3.0 closes nothing.
            Purge(edit, topic, counter);
            return;
        }

        DirectoryRecord[] closing = [new(new TopicClosing(topic.Name), counter)];
        Slot own = Publish(edit.Organisation.Name, closing);
        Await(new DirectoryQuestion([own], []), closing, () =>
        {
            Cluster.Checks.ForEach(check => check.OnChangeComplete(Id, own));

            // Some commands fail here, and leave the streams closed.
            if (IsLeaving || NextLot().Below(4) > 0)
            {
                Purge(edit, topic, counter);
            }
        });
    }

    private void Purge(DirectoryEdit edit, Topic topic, ulong counter)
    {
        DirectoryRecord[] purge = [new(new TopicPurge(topic.Name), counter)];
        Await(new DirectoryQuestion([], []) { Purges = purge }, purge, () => Apply(edit, purge, new PurgeConsent(
            _known.Epoch, [.. _answers.Select(one => (new WitnessIndex(one.Key), one.Value.Consent!.Value))])));
    }

    private void Apply(DirectoryEdit edit, DirectoryRecord[] records, PurgeConsent? consent = null)
    {
        Slot own = Publish(edit.Organisation.Name, records, consent: consent);
        if (IsLeaving)
        {
            // The last change races with the removal of its key.
            World.RemoveAdmin(this);
            return;
        }

        Await(new DirectoryQuestion([own, .. _state.TipsOf(edit.Organisation.Name)], []), records, () =>
        {
            Cluster.Simulation.Note(TraceKind.Note, Id, "the command returns");
            Cluster.Checks.ForEach(check => check.OnChangeComplete(Id, own));
        });
    }

    private void Await(DirectoryQuestion question, DirectoryRecord[] records, Action then)
    {
        _answers.Clear();
        _question = new Question(new DirectoryFrame(default, question.Encode()), records, question.Purges.Count > 0, then);
        _askAt = 0;
    }

    /// <summary>Stands in for a subscription, and reads what enough witnesses store.</summary>
    private ClusterFile Refresh()
    {
        ClusterFile file = Cluster.Files[0].WithOrganisations(World.Agreed);
        _state.Use(file.Ownership);
        foreach (VerifiedBatch batch in Cluster.Changes.Batches.Where(Cluster.Changes.IsReadable))
        {
            if (batch.Sequence >= _state.NextOf(batch.Statement.Statement.Header))
            {
                _state.Read(batch.Statement.Statement, batch.Body, _known, out _);
            }
        }

        file = file.With(_state.Evaluate());
        Cluster.OnRules(this, World.Agreed, [.. _state.Tips], file);
        return file;
    }

    private sealed record Question(DirectoryFrame Frame, DirectoryRecord[] Records, bool IsForConsent, Action Then);
}
