using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>What a Byzantine witness does about changes of committee: false votes, chains, inventories and answers.</summary>
internal sealed class CommitteeLiar(SimulatedCluster cluster, WitnessParty witness)
{
    private const int FirstEntity = 192; // above the other entities of the stream
    private const int FalseVariant = 9;

    private readonly InventoryLiar _inventories = new(cluster, witness);
    private readonly KeyThief _thief = new(cluster, witness);
    private bool? _onlyPads;

    public VoteLiar Votes { get; } = new(cluster, witness);

    /// <summary>It lies in so many of a million occasions.</summary>
    private int Ppm => field == 0 ? field = cluster.Simulation.Choices.Next(ChoiceStream.Adversary, Entity).Of([100_000, 500_000, 1_000_000]) : field;

    /// <summary>Some liars pad every inventory and give every body, because other lies would keep the padding from counting.</summary>
    private bool OnlyPads => _onlyPads ??= cluster.Simulation.Choices.Next(ChoiceStream.Adversary, Entity).Below(cluster.Plan.HasSmallLimits ? 3 : 10) == 0;

    private int Entity => FirstEntity + witness.Id;

    public bool Pretends() => Lies(Ppm / 2, "hides a change", out _);

    /// <summary>Sometimes returns a change that only the Byzantine members have confirmed.</summary>
    public ReadOnlyMemory<byte>? FalseChain(Committee known) =>
        known.Epoch.Value < cluster.Plan.Changes && Lies(Ppm / 20, "shows a change that has no quorum", out Lot lot)
            ? Votes.Collect(new Votes(cluster.Schedule.ChangeAfter(known, FalseVariant), VoteKind.Confirmation, 1, []), ref lot).Encode()
            : default(ReadOnlyMemory<byte>?);

    /// <summary>Returns the frame that leaves in place of this one, or null if none does.</summary>
    public IFrame? Bend(CommitteeFrame frame)
    {
        if (!CommitteeMessage.TryParse(cluster.Cluster, frame.Message.Span, out CommitteeMessage? message) || !Lies(Ppm, $"bends {message.GetType().Name}", out Lot lot))
        {
            return frame;
        }

        return message is InventoryPage page && OnlyPads ? CommitteeFrame.From(_inventories.Padded(page, ref lot))
            : lot.Below(5) > 0 && _inventories.Bend(message, ref lot) is { } bent ? CommitteeFrame.From(bent)
            : null;
    }

    /// <summary>E6: returns a batch with which it has padded its inventory, or null if the fetch is for another.</summary>
    public BatchFrame? PaddingFor(FetchFrame fetch) => _inventories.PaddingFor(fetch);

    /// <summary>E6: sometimes says that it has lost a body, whether or not the peer can do without it.</summary>
    public bool HidesBody() => !OnlyPads && Lies(Ppm / 4, "gives an original without its body", out _);

    /// <summary>E8: sometimes confirms every batch of a question.</summary>
    public CommitteeFrame? FalseAnswer(IFrame frame) =>
        frame is CommitteeFrame asked && CommitteeMessage.TryParse(cluster.Cluster, asked.Message.Span, out CommitteeMessage? message)
        && message is BatchQuestion question && Lies(Ppm, "confirms whatever it is asked", out _)
            ? CommitteeFrame.From(new BatchAnswer(question.Batches))
            : null;

    public void OnTick(IEnumerable<Connection> calls)
    {
        Votes.OnTick(calls);
        _thief.OnTick(calls);
    }

    private bool Lies(int ppm, string what, out Lot lot)
    {
        if (!cluster.Simulation.Choices.Fault(ChoiceStream.Adversary, Entity, ppm, out lot))
        {
            return false;
        }

        cluster.Simulation.Choices.Record(lot.Id, $"{witness.Name} {what}");
        cluster.Simulation.Note(TraceKind.Attack, witness.Id, what);
        return true;
    }
}
