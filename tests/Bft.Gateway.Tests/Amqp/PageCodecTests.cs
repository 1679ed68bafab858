using Bft.Gateway.Amqp;

namespace Bft.Gateway.Tests.Amqp;

public sealed class PageCodecTests
{
    /// <summary>The page of <see cref="Letters"/>, as a gateway wrote it that spelled out each name.</summary>
    private const string PageWithPlainNames =
        "000400820E00010104776F726B0080E2CFAA0600000300010572657472798002008002010205726574727901BCE2CFAA06010001"
        + "0572657472790304776F726B0080E2CFAA06000003046A6F6273008002010104776F726B0080E2CFAA060000030001057265747279";

    private static readonly Death Rejection = new("work", DeathCause.Rejected, 1_700_000_000, null, null, 3);
    private static readonly DeathHistory Rejected = new([Rejection], "", "retry");
    private static readonly DeathHistory Retried =
        new([new("retry", DeathCause.Expired, 1_700_000_060, "", "retry", 3), Rejection], "jobs", null);

    private static List<QueuedMessage> Letters => PageOf([Rejected, null, Retried, Rejected]);

    [Fact]
    public void A_page_with_plain_names_is_read() => AssertHolds(Letters, Convert.FromHexString(PageWithPlainNames));

    [Fact]
    public void A_page_with_plain_names_and_a_count_of_copies_is_read() => AssertHolds(
        PageOf([Rejected with { Copies = 9 }]),
        Convert.FromHexString("000100820E00020104776F726B0080E2CFAA06000003000105726574727909"));

    [Fact]
    public void Histories_and_their_copies_are_read_as_they_were_written()
    {
        DeathHistory again = Retried with { LastSource = "other" };
        List<QueuedMessage> letters = PageOf([Rejected, null, again, Retried, Rejected with { Copies = 300 }, Retried, again, Rejected]);
        AssertHolds(letters, PageCodec.Encode(letters));
    }

    [Fact]
    public void Positions_in_an_order_are_read_as_they_were_written()
    {
        long[] positions = [-1, 0, 0, 7, -1, 3, 1L << 40];
        List<QueuedMessage> messages = PageOf(new DeathHistory?[positions.Length]);
        foreach ((QueuedMessage message, long position) in messages.Zip(positions))
        {
            message.OrderBatch = position;
        }

        AssertHolds(messages, PageCodec.Encode(messages));
    }

    [Theory]
    [InlineData(true, 10)]
    [InlineData(false, 25)]
    public void The_letters_of_queues_that_take_turns_do_not_repeat_their_names(bool areOfOneSecond, int bytesEach)
    {
        DeathHistory[] histories = [.. Enumerable.Range(0, areOfOneSecond ? 4 : Page.MessagesMax).Select(one => new DeathHistory(
            [Rejection with { Queue = $"{one % 4}".PadRight(100), Time = Rejection.Time + one }], new('x', 100), new('k', 100)))];
        List<QueuedMessage> letters =
            PageOf(Enumerable.Range(0, Page.MessagesMax).Select(at => histories[at % histories.Length]));

        byte[] page = PageCodec.Encode(letters);

        AssertHolds(letters, page);
        Assert.InRange(page.Length, 0, bytesEach * letters.Count);
    }

    private static List<QueuedMessage> PageOf(IEnumerable<DeathHistory?> histories) =>
        [.. histories.Select((deaths, index) => new QueuedMessage(KnownStream.Purged, 7, index) { Deaths = deaths })];

    private static void AssertHolds(List<QueuedMessage> expected, byte[] page) => Assert.Equal(
        expected.Select(Describe), PageCodec.Decode(page, new SimulatedHost(new(1), new()).Host.Streams).Select(Describe));

    private static object Describe(QueuedMessage letter) => (
        letter.Position, letter.OrderBatch, letter.Deaths?.Exchange, letter.Deaths?.RoutingKey, letter.Deaths?.Copies, letter.Deaths?.LastSource,
        string.Concat(letter.Deaths?.Deaths.Select(death => (death, death.Exchange is null, death.RoutingKey is null)) ?? []));
}
