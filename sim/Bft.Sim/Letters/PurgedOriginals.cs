using System.Text;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>M3: a witness that has purged a job shows its dead letter and its parked copy only to their writer.</summary>
/// <remarks>
/// The admin purges a topic that everybody may read. The worker then writes the letter and a copy of its job, and a copy of a
/// later job. Each copy has its second part in a batch of its own. The worker reads the letter, and another client all three.
/// </remarks>
internal sealed class PurgedOriginals : Checker
{
    public const string Group = "group/press";

    private const int FirstPartBytes = 600;

    private static readonly Topic Letters = new("dead/press");

    private readonly Stage _stage;
    private readonly Correspondent _worker;
    private readonly LetterReader _writer;
    private readonly LetterReader _letterReader;
    private readonly LetterReader _copyReader;
    private readonly Branch _jobs;
    private readonly List<Slot> _purged = [];
    private readonly List<Slot> _later = [];

    public PurgedOriginals(Stage stage, Correspondent worker, int otherIdentity)
    {
        _stage = stage;
        _worker = worker;
        _writer = Cluster.Add(id => new LetterReader(Cluster, id, "L2", Letters) { Identity = worker.Identity });
        _letterReader = Cluster.Add(id => new LetterReader(Cluster, id, "L3", Letters) { Identity = otherIdentity });
        _copyReader = Cluster.Add(id => new LetterReader(Cluster, id, "L4", Copies) { Identity = otherIdentity });
        _jobs = worker.Begin(Jobs);
        stage.At(100, () => worker.Publish(_jobs, new Message("job"u8.ToArray())));
        stage.When(() => worker.StoredOf(_jobs) > 0, () =>
        {
            Admin.Purge(Jobs);
            AwaitPurge();
        });
    }

    public static Topic Jobs { get; } = new("a/old");

    public override string Name => "access-control";

    public override bool IsSettled => _purged is [var letter, ..] && _writer.Read.Contains(letter)
        && (_letterReader.Read.Contains(letter) || _letterReader.Withheld.Contains(letter)) && _copyReader.Read.IsSupersetOf(_later);

    private static Topic Copies => new(BuiltInTopics.ParkedOf(Jobs.Name, Group));

    private SimulatedCluster Cluster => _stage.Cluster;

    private AdminParty Admin => Cluster.All.OfType<AdminParty>().First();

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is BodyFrame { Body.IsEmpty: false } body && _purged.Contains(body.Slot) && Facts.IsWitness(from) && Facts.IsCorrect(from)
            && Facts.IdentityOf(to) == _copyReader.Identity && HasPurged(from))
        {
            Fail($"{NameOf(from)} showed {NameOf(to)} the copy of a purged message, which it has not written (M3).", from, to);
        }
    }

    public override void OnEnd()
    {
        if (!IsSettled)
        {
            Fail("A worker has not got its own dead letter, or a reader has not got a copy from after the purge (M3).");
        }
    }

    private static MessageHeader Header(string name, string value) => new(name, Encoding.UTF8.GetBytes(value));

    private bool HasPurged(int witness) => Facts.ContentsOf(witness)?.Store.PurgedUpTo(Jobs) >= _jobs.Header.Incarnation.Counter;

    private void AwaitPurge()
    {
        if (_stage.Correct.Any(witness => HasPurged(witness.Id)))
        {
            Write();
            return;
        }

        if (Admin.IsDone)
        {
            Admin.Purge(Jobs);
        }

        _stage.At(200, AwaitPurge);
    }

    private void Write()
    {
        MessageHeader[] job = [Header(LetterSources.TopicHeader, Jobs.Name), Header(LetterSources.PositionHeader, $"{_jobs.Header.Id}:0:0")];
        _purged.Add(_worker.Publish(_worker.Begin(Letters), new Message { Headers = job }).Reference.Slot);

        // No purge reaches this stream, which is only copied and never published.
        Branch later = new(new StreamHeader(Cluster.Cluster, _worker.Key, Jobs, new Incarnation(ulong.MaxValue / 2, 0)), Sides.Both);
        Branch copies = _worker.Begin(Copies);
        _purged.AddRange(Park(copies, _jobs.Batches[0]));
        _later.AddRange(Park(copies, later.Extend(Cluster, _worker, [1])));
    }

    /// <summary>A witness reads a receipt only up to its statement, so the rest is left empty.</summary>
    private Slot[] Park(Branch copies, VerifiedBatch original)
    {
        byte[] receipt = new byte[2 * FirstPartBytes];
        StatementWriter writer = new(receipt);
        writer.U32((uint)receipt.Length - 4);
        writer.U8(1);
        writer.U16(original.Statement.Statement.Bytes.Length);
        writer.Bytes(original.Statement.Statement.Bytes.Span);
        return [.. CopyPart.Split(default, receipt, FirstPartBytes).Select(part => _worker.Publish(copies, new Message(part)).Reference.Slot)];
    }
}
