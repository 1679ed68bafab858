using System.Text.RegularExpressions;

namespace Bft.Style.Tests;

/// <summary>Which folder of the gateway may use which, as docs/design/architecture.md says.</summary>
public sealed class GatewayTests
{
    [Theory]
    [InlineData("Feeds", "Mqtt Http")]
    [InlineData("Writing", "Mqtt Http")]
    [InlineData("Users", "Mqtt Http")]
    [InlineData("State/Runs", "Mqtt Http")]
    [InlineData("Mqtt", "Http")]
    [InlineData("Http", "Mqtt")]
    public void A_part_of_the_gateway_names_no_type_of_another_protocol(string part, string protocols)
    {
        string[] foreign = [.. protocols.Split(' ').SelectMany(protocol => CodeIn(protocol)
            .SelectMany(code => Regex.Matches(code, @"^internal [a-z ]*(?:class|record|struct|enum|interface) ([A-Z]\w*)", RegexOptions.Multiline))
            .Select(declaration => declaration.Groups[1].Value)
            .Append(protocol == "Mqtt" ? @"MQTTnet|Mqtt\w+" : @"AspNetCore|Http\w+"))];

        Assert.NotEmpty(CodeIn(part));
        Assert.Empty(CodeIn(part).SelectMany(code => Regex.Matches(code, $@"\b({string.Join('|', foreign)})\b")).Select(found => found.Value));

        static string[] CodeIn(string folder) =>
            [.. Repository.Sources($"src/Bft.Gateway/{folder}").Select(path => Regex.Replace(Repository.Text(path), "\"[^\"\n]*\"|//.*", ""))];
    }

    [Theory]
    [InlineData("Feeds", @"Gateway\.Amqp\b|\bAmqp[A-Z.]")]
    [InlineData("Writing", @"Gateway\.Amqp\b|\bAmqp[A-Z.]")]
    [InlineData("Users", @"Gateway\.Amqp\b|\bAmqp[A-Z.]")]
    [InlineData("State/Runs", @"Gateway\.Amqp\b|\bAmqp[A-Z.]")]
    [InlineData("Mqtt", @"Gateway\.Amqp\b|\bAmqp[A-Z.]")]
    [InlineData("Http", @"Gateway\.Amqp\b|\bAmqp[A-Z.]")]
    [InlineData("Amqp", @"\b(MQTTnet|Mqtt[A-Z]|AspNetCore|Http[A-Z])")]
    [InlineData("Amqp/Model", @"\b(Task|Hub|DateTime(Offset)?|Environment|Thread)\b")]
    public void The_AMQP_side_keeps_to_itself_and_its_model_has_no_thread_or_clock(string part, string foreign)
    {
        string[] files = [.. Repository.Sources($"src/Bft.Gateway/{part}")];

        Assert.NotEmpty(files);
        Assert.DoesNotContain(files, path => Regex.IsMatch(Repository.Text(path), foreign));
    }

    [Fact]
    public void The_gateway_keeps_each_lock_private_and_sees_no_internals_of_the_client_or_the_bus()
    {
        string[] locks = [.. Repository.Sources("src/Bft.Gateway").SelectMany(path => Repository.Text(path).Split('\n'))
            .Where(line => Regex.IsMatch(line, @"\bLock\b"))];

        Assert.NotEmpty(locks);
        Assert.All(locks, line => Assert.Matches(@"^    (private readonly Lock _\w+ = new\(\);|public Lock\.Scope Enter\(\) .*)$", line));
        Assert.All(
            ["Bft.Client", "Bft.Messaging"],
            project => Assert.DoesNotMatch(@"Bft\.Gateway\b", Repository.Text($"src/{project}/{project}.csproj")));
    }

    [Fact]
    public void The_gateway_reads_the_time_only_from_its_own_clock() => Assert.DoesNotContain(
        Repository.Sources("src/Bft.Gateway"), path => Regex.IsMatch(Repository.Text(path), @"TickCount|\.UtcNow\b|Stopwatch"));
}
