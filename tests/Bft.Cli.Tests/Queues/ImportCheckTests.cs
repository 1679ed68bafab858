using System.Text;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Queues;

/// <summary>What `bft queues import --dry-run` makes of a file. The tests of AMQP compare the rules with RabbitMQ's.</summary>
public sealed class ImportCheckTests
{
    private const string Queue = """ "queues":[{"name":"q"}] """;
    private const string Quorum = """ "queues":[{"name":"q","type":"quorum"}] """;

    [Theory]
    [InlineData(Queue + """, "policies":[{"name":"p","pattern":"q","definition":{"message-ttl":5}}]""", "x-message-ttl=5")]
    [InlineData(Queue + """, "policies":[{"name":"p","vhost":"/","pattern":"q","definition":{"max-length":5}}]""", "x-max-length=5")]
    [InlineData(Queue + """, "policies":[{"name":"p","vhost":"other","pattern":"q","definition":{"max-length":5}}]""", "")]
    [InlineData(Queue + """, "policies":[{"name":"p","pattern":"q","definition":{"dead-letter-routing-key":"k"}}]""", "")]
    [InlineData(Queue + """, "policies":[{"name":"p","pattern":"z","definition":{"federation-upstream":"u"}}]""", "")]
    [InlineData(Quorum, "x-delivery-limit=20")]
    [InlineData(Quorum + """, "rabbit_version":"3.13.7" """, "")]
    [InlineData(Queue + """, "metadata":{"default_queue_type":"quorum"}""", "x-delivery-limit=20 default-queue-type=quorum")]
    public async Task A_queue_gets_what_it_had_at_RabbitMQ(string sections, string expected)
    {
        BftResult result = await CheckAsync(sections, "--json");

        Assert.True(result.ExitCode == 0, result.ToString());
        Assert.Equal(expected, string.Join(' ', result.Events.Where(one => one.GetProperty("event").GetString() == "policy")
            .Select(one => $"{one.GetProperty("argument")}={one.GetProperty("value")}")));
    }

    [Theory]
    [InlineData(Queue + """, "policies":[{"name":"p","pattern":"q","definition":{"federation-upstream":"u"}}]""", "'federation-upstream'")]
    [InlineData(Queue + """, "policies":[{"name":"p","pattern":"[[:alpha:]]","definition":{"expires":5}}]""", "Its pattern")]
    [InlineData(
        Quorum + """, "policies":[{"name":"p","pattern":"q","definition":{"dead-letter-strategy":"at-least-once"}}]""",
        "only at-most-once")]
    [InlineData(Queue + """, "policies":[{"name":"p","pattern":"q++","definition":{"expires":5}}]""", "Its pattern")]
    [InlineData(Queue + """, "policies":[{"name":"p","pattern":"q","definition":{"max-length":"5"}}]""", "x-max-length")]
    [InlineData(Quorum + """, "policies":[{"name":"p","pattern":"q","definition":{"delivery-limit":"5"}}]""", "x-delivery-limit")]
    [InlineData(Queue + """, "policies":[{"name":"p","pattern":"q","definition":{"expires":5,"dead-letter-exchange":""}}]""", "can vanish")]
    [InlineData(
        Queue + """, "policies":[{"name":"a","pattern":"","definition":{"expires":5}},{"name":"b","pattern":"q","definition":{"expires":6}}]""",
        "the same priority")]
    [InlineData(Queue + """, "bindings":[{"source":"graves","destination":"q","destination_type":"queue"}]""", "the exchange 'graves'")]
    [InlineData(
        Queue + """
        , "exchanges":[{"name":"late","type":"x-delayed-message"}],
        "policies":[{"name":"p","pattern":"q","definition":{"dead-letter-exchange":"late"}}]
        """,
        "the exchange 'late'")]
    [InlineData(
        Queue + """
        , "bindings":[{"source":"amq.topic","destination":"q","destination_type":"queue"}],
        "policies":[{"name":"p","pattern":"","definition":{"alternate-exchange":"rest"}}]
        """,
        "built-in")]
    public async Task What_would_not_work_as_at_RabbitMQ_stops_the_whole_import(string sections, string reason)
    {
        BftResult result = await CheckAsync(sections);

        Assert.Equal(10, result.ExitCode);
        Assert.Contains(reason, result.Output, StringComparison.Ordinal);
        Assert.Contains("nothing would be imported", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_queue_that_asks_for_dead_letters_at_least_once_is_not_imported()
    {
        BftResult result = await CheckAsync(
            """ "queues":[{"name":"q","type":"quorum","arguments":{"x-dead-letter-strategy":"at-least-once"}}] """);

        Assert.Equal(10, result.ExitCode);
        Assert.Contains("only at-most-once", result.Output + result.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(""" "users":[{"name":"a","password":topsecret}] """)]
    [InlineData(""" "users":[{"name":true_,"password":"topsecret"}] """)]
    [InlineData(Queue, "--url", "amqp://admin:12/topsecret@localhost")]
    [InlineData(Queue, "--url", "amqp://admin:top@secret/topsecret@localhost")]
    [InlineData(Queue, "amqp://admin:topsecret@localhost")]
    [InlineData(Queue, "--ulr=amqps://admin:topsecret@localhost")]
    [InlineData(Queue, "--timeout", "amqp://admin:topsecret@localhost")]
    public async Task An_error_shows_no_password(string sections, params string[] more)
    {
        BftResult result = await CheckAsync(sections, [.. more, "--json"]);

        Assert.NotEqual(0, result.ExitCode);
        Assert.DoesNotContain("topsecret", result.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_URL_in_place_of_the_file_is_not_shown()
    {
        BftResult result = await BftProcess.RunAsync("queues", "import", "amqp://admin:topsecret@localhost");

        Assert.Equal(1, result.ExitCode);
        Assert.DoesNotContain("topsecret", result.ToString(), StringComparison.Ordinal);
    }

    private static Task<BftResult> CheckAsync(string sections, params string[] more) =>
        BftProcess.RunAsync(Encoding.UTF8.GetBytes($"{{{sections}}}"), ["queues", "import", "-", "--dry-run", .. more]);
}
