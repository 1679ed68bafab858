using System.Text;
using Bft.Cli.Cursors;
using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Directories;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Tests.Output;

public sealed class JsonLinesTests
{
    [Fact]
    public void Every_event_and_part_is_listed_in_EventJson() =>
        Assert.All(RecordsOf<JsonPart>(), type => Assert.NotNull(EventJson.Default.GetTypeInfo(type)));

    [Fact]
    public void Every_answer_of_the_dashboard_is_listed_in_AnswerJson() => Assert.All(
        RecordsOf<Answer>().Except([typeof(Cli.Dashboard.Download)]), type => Assert.NotNull(AnswerJson.Default.GetTypeInfo(type)));

    [Fact]
    public void A_line_has_the_fields_of_its_parts_in_their_order() => Assert.Equal(
        """{"event":"lag","topic":"t","cursor":null,"messages":1,"estimated":false,"streams":[]}""",
        LineOf(new LagEvent(ReaderJson.Of(new Topic("t"), "cursor", null), 1, false, [])));

    [Fact]
    public void A_part_that_is_null_is_left_out() => Assert.Equal(
        """{"event":"record","time":null,"signer":null,"signerKey":"k","ignored":"why"}""",
        LineOf(new RecordEvent(null, null, "k", "why", Entry: null)));

    [Fact]
    public void Fields_that_do_not_apply_are_absent()
    {
        Assert.Equal("""{"event":"skipped","stream":"s","first":0,"floor":2}""", LineOf(new SkippedEvent("s", null, 0, 2, false)));
        Assert.Equal(
            """{"event":"skipped","order":"o","first":0,"floor":2,"withheld":true}""", LineOf(new SkippedEvent(null, "o", 0, 2, true)));
    }

    [Fact]
    public void An_entry_in_a_list_has_the_fields_of_its_kind_after_its_name() => Assert.Contains(
        """
        "changes":[{"kind":"group","name":"mill","removed":false,"members":["a"],"read":[]}]
        """,
        LineOf(new DirectoryChangeEvent(false, [EntryJson.Of(new DirectoryGroup("mill", ["a"]))], [], [], [], [])),
        StringComparison.Ordinal);

    private static IEnumerable<Type> RecordsOf<T>() =>
        typeof(T).Assembly.GetTypes().Where(type => type.IsSubclassOf(typeof(T)) && !type.IsAbstract);

    private static string LineOf(JsonEvent line)
    {
        using MemoryStream output = new();
        using JsonLines json = new(output);
        json.Write(line);
        return Encoding.UTF8.GetString(output.ToArray()).TrimEnd('\n');
    }
}
