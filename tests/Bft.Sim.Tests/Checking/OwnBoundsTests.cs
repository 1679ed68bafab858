using System.Text.RegularExpressions;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Style.Tests;
using Bft.Wire.Frames;

namespace Bft.Sim.Tests.Checking;

/// <summary>Checkers work out every bound themselves, so a wrong bound in the product cannot hide itself.</summary>
public sealed class OwnBoundsTests
{
    private const ulong Day = 24 * 3_600_000;

    [Fact]
    public void No_checker_uses_a_threshold_limit_or_verifier_of_the_product()
    {
        Regex product = new(
            @"\b(Committee(Size)?|\w+Limits|AheadMax|PublisherTimeouts|\w+Options|(Ack|Batch|Evidence|Receipt)Verifier|Merkle(Tree)?|DecodedBody)[.(]",
            RegexOptions.ExplicitCapture,
            TimeSpan.FromMinutes(1));
        string[] files = Directory.GetFiles(Path.Combine(Repository.Root, "sim/Bft.Sim/Checking"), "*.cs", SearchOption.AllDirectories);

        Assert.NotEmpty(files);
        Assert.All(files, file => Assert.DoesNotMatch(product, File.ReadAllText(file)));
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    [InlineData(3, false)]
    public void W9_the_silence_after_data_loss_lasts_two_days(ulong days, bool isSound)
    {
        History history = new(faulty: 2);
        history.All(checker => checker.OnClock(2, 5_000));
        history.Record(2, new LostMemoryRecord(new Protocol.Model.Run(2), 5_000 + (days * Day)));

        Assert.Equal(isSound ? [] : ["fresh-acks"], history.Found);
    }

    [Fact]
    public void W9_a_witness_that_lost_nothing_declares_no_loss()
    {
        History history = new();
        history.Record(2, new LostMemoryRecord(new Protocol.Model.Run(2), 2 * Day));

        Assert.Equal(["fresh-acks"], history.Found);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void R4_a_slot_is_skipped_only_when_n_minus_f_witnesses_lack_it(bool doesThirdLack)
    {
        History history = new(checkers: [new Thresholds()]);
        VerifiedBatch batch = history.Batch();
        ReadOnlyMemory<byte> certificate = History.CertificateOf(history.SignAck(0, batch, 0)).Bytes;
        FloorFrame floor = new(new Slot(batch.Reference.Stream, new Sequence(1)), certificate);
        IFrame[] told = [floor, floor, doesThirdLack ? new HeartbeatFrame() : new TipFrame(certificate)];
        foreach ((int witness, IFrame frame) in told.Index())
        {
            history.All(checker => checker.OnTaken(History.First, witness, ChannelKind.Tips, frame));
        }

        for (int tick = 0; tick < 20; tick++)
        {
            history.All(checker => checker.OnWatching(History.First, 3));
        }

        history.All(checker =>
            checker.OnSkipped(History.First, new Skipped(floor.Slot.Stream, Sequence.Zero, floor.Slot.Sequence)));

        Assert.Equal(doesThirdLack ? [] : ["thresholds"], history.Found);
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(3, true)]
    public void P7_nothing_is_signed_before_n_minus_f_standings(int answers, bool isSound)
    {
        History history = new(checkers: [new Thresholds()]);
        for (int witness = 0; witness < answers; witness++)
        {
            history.All(checker => checker.OnTaken(
                History.Publisher, witness, ChannelKind.Publish, new StandingFrame(History.Topic, [], [])));
        }

        history.Broadcast();

        Assert.Equal(isSound ? [] : ["thresholds"], history.Found);
    }
}
