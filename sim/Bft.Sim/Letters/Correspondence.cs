using System.Globalization;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>The scenario of the rules M1 to M3.</summary>
/// <remarks>
/// A worker sends more mail than a mailbox takes, and writes the dead letters of private and of open jobs. The recipient stays
/// away at first, and then reports some of its mail, as does an outsider without any right to. Both follow the dead letters.
/// One correct witness does not know yet that the recipient may read the private jobs. The worker also has a gateway's state,
/// which the outsider asks for (G8). <see cref="PurgedOriginals"/> adds a purge.
/// </remarks>
internal sealed class Correspondence
{
    /// <summary>These take the place of the built-in ages and of the bound on unread mail.</summary>
    public const int AgeMs = 1000, UnreadBytesMax = 2000;

    private const string Reached = "dead letter withheld and mailbox full (M2, M3)";
    private const int AwayMs = 6000;

    private static readonly Topic Payroll = new("payroll");
    private static readonly Topic Letters = new("dead/mill");

    private readonly Stage _stage;
    private readonly Correspondent _worker;
    private readonly Correspondent _outsider;
    private readonly Correspondent _recipient;
    private readonly Branch _lasting;
    private readonly Branch _expiring;
    private readonly Branch _letters;
    private readonly Branch _parked;
    private readonly Branch _state;
    private readonly KeptMail _mail;
    private readonly PrivateCopies _copies;

    private Correspondence(Stage stage)
    {
        _stage = stage;

        // The plan has these parties only for their keys.
        HostileReceiver[] seats = [.. Cluster.All.OfType<HostileReceiver>()];
        foreach (HostileReceiver seat in seats)
        {
            seat.IsGone = true;
        }

        _worker = Cluster.Add(id => new Correspondent(Cluster, id, "Worker") { Identity = seats[0].Id });
        _recipient = Cluster.Add(id => new Correspondent(Cluster, id, "Recipient") { Identity = seats[1].Id });
        _outsider = Cluster.Add(id => new Correspondent(Cluster, id, "Outsider") { Identity = seats[2].Id });
        LetterReader insider = Cluster.Add(id => new LetterReader(Cluster, id, "L0", Letters) { Identity = seats[1].Id });
        LetterReader outsider = Cluster.Add(id => new LetterReader(Cluster, id, "L1", Letters) { Identity = seats[2].Id });
        AddPolicies(lagging: stage.Correct[0].Id);

        Topic inbox = new($"inbox/{NameOf(_recipient)}");
        _lasting = _worker.Begin(inbox);
        _expiring = _worker.Begin(inbox);
        _letters = _worker.Begin(Letters);
        _parked = _outsider.Begin(new Topic(BuiltInTopics.ParkedOf(Payroll.Name, NameOf(_outsider))));
        _state = _worker.Begin(new Topic($"{BuiltInTopics.Gateway}{NameOf(_worker)}"));
        _mail = new KeptMail(_worker, _lasting, _expiring, _letters);
        _copies = new PrivateCopies(insider, outsider);
        Cluster.Checks.AddRange([_mail, _copies, new PurgedOriginals(stage, _worker, _outsider.Identity)]);
        stage.At(100, Begin);
        stage.When(() => outsider.Withheld.Count > 0 && _worker.StoredOf(_lasting) > 6, () => stage.Reached(Reached));
    }

    public static Scenario Scenario { get; } = new(
        "mail-and-dead-letters",
        "a mailbox fills while its owner is away, and dead letters of private jobs lie among open ones (M1 to M3)",
        new RunPlan
        {
            Byzantine = [AdversaryKind.Mutator],
            ByzantineReceivers = 3,
            Publishers = 1,
            Receivers = 1,
            Broadcasts = 4,
            HasConsumers = true,
            AdminCommands = 2,
            ChaosMilliseconds = 10_000,
            CrashPpm = 1_000,
            DownMilliseconds = 300,
        },
        Reached)
    {
        Direct = stage => _ = new Correspondence(stage),
    };

    private SimulatedCluster Cluster => _stage.Cluster;

    private static string NameOf(Party client) => $"c{client.Identity}";

    private static MessageHeader Header(string name, object value) =>
        new(name, Encoding.UTF8.GetBytes(Convert.ToString(value, CultureInfo.InvariantCulture)!));

    private void AddPolicies(int lagging)
    {
        ClusterFile[] files = (ClusterFile[])Cluster.Files;
        for (int witness = 0; witness < files.Length; witness++)
        {
            ClusterFile file = files[witness];
            SortedSet<PublicKey> readers = witness == lagging ? [_worker.Key] : [_worker.Key, _recipient.Key];
            SortedSet<PublicKey> all = [_worker.Key, _outsider.Key];
            TopicPolicy[] added =
                [new(Payroll.Name, readers, readers), new(PurgedOriginals.Jobs.Name, all, all), new(PurgedOriginals.Group, all, all)];
            files[witness] = new ClusterFile(file.Genesis, file.Nonce, file.Witnesses, file.Clients, [.. file.Topics, .. added]);
        }
    }

    private void Begin()
    {
        _worker.Publish(_worker.Begin(Payroll), new Message("job"u8.ToArray()));
        _copies.Private.Add(_outsider.Publish(_parked, new Message("copy"u8.ToArray())).Reference.Slot);
        _copies.Private.Add(_worker.Publish(_state, new Message("session"u8.ToArray())).Reference.Slot);
        for (int i = 0; i < 30; i++)
        {
            _worker.Publish(_lasting, new Message(new byte[300]));
        }

        _stage.Every(0, 1200, Write);
        _stage.Every(500, 1000, Trespass);
        _stage.At(AwayMs, Report);
    }

    private void Write()
    {
        Lot lot = _stage.Lot;
        int lifetimeMs = lot.Of([500, 3000, 6000]);
        _mail.OnExpiring(lifetimeMs);
        _worker.Publish(_expiring, new Message { Headers = [Header("bft-time", 5), Header("bft-expires", 5 + lifetimeMs)] });

        // A private job, an open one, the letter of a private job's letter, and an open job whose sender names a private topic.
        (string[] sources, bool isPrivate) = lot.Of<(string[], bool)>(
            [(["payroll"], true), (["open"], false), (["dead/other", "payroll"], true), (["open", "payroll"], false)]);
        Slot letter = _worker.Publish(_letters, new Message { Headers = [.. sources.Select(topic => Header("dead-topic", topic))] }).Reference.Slot;
        _copies.Letters.Add(letter);
        if (isPrivate)
        {
            _copies.Private.Add(letter);
        }
    }

    private void Trespass()
    {
        int witness = _stage.Lot.Below(Cluster.Plan.AllWitnesses);
        _outsider.Ask(witness, ChannelKind.Listing, ReportOf(_lasting.Batches.Count));
        _outsider.Ask(witness, ChannelKind.Bodies, new StartFrame(_parked.Header.Topic, StartPosition.Earliest, [], WithBodies: true));
        _outsider.Ask(witness, ChannelKind.Fetch, new FetchFrame(_letters.Header.Id, Sequence.Zero, _letters.End, WithBodies: true));
        _outsider.Ask(witness, ChannelKind.Fetch, new FetchFrame(_state.Header.Id, Sequence.Zero, _state.End, WithBodies: true));
    }

    private void Report()
    {
        _mail.Reported = Math.Max(_mail.Reported, _worker.StoredOf(_lasting) - (Cluster.IsHealed ? 0 : _stage.Lot.Below(4)));
        for (int witness = 0; witness < Cluster.Plan.AllWitnesses; witness++)
        {
            _recipient.Ask(witness, ChannelKind.Listing, ReportOf(_mail.Reported));
        }

        if (!_mail.IsSettled)
        {
            _stage.At(700, Report);
        }
    }

    private QueryFrame ReportOf(int handled) => new()
    {
        Topic = _lasting.Header.Topic,
        Consumer = NameOf(_recipient),
        DoneGeneration = 0,
        Cursors = [new Slot(_lasting.Header.Id, new Sequence((ulong)handled))],
    };
}
