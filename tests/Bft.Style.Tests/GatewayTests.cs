using System.Text.RegularExpressions;

namespace Bft.Style.Tests;

/// <summary>Which folder of the gateway may use which, as docs/design/architecture.md says.</summary>
public sealed class GatewayTests
{
    private const string Root = "src/Bft.Gateway";

    /// <summary>What each folder of the core may use, beside the files at the root. Any other folder is a protocol.</summary>
    private static readonly Dictionary<string, string[]> Core = new(StringComparer.Ordinal)
    {
        ["Diagnostics"] = [],
        ["Users"] = ["Diagnostics"],
        ["State"] = ["Diagnostics"],
        ["Listening"] = ["Diagnostics", "Users"],
        ["Feeds"] = ["Diagnostics", "State", "Users"],
        ["Writing"] = ["Diagnostics", "Feeds", "State"],
        ["Migrations"] = ["Diagnostics", "Feeds", "State", "Http", "Mqtt"],
        ["Host"] = ["Diagnostics", "Feeds", "Listening", "Migrations", "State", "Users", "Writing"],
    };

    private static readonly string[] ForProtocols = ["Diagnostics", "Feeds", "Listening", "State", "Users", "Writing"];

    /// <summary>The code of each file without its comments and strings, by its folder. The root is the empty folder.</summary>
    private static readonly ILookup<string, (string Path, string Code)> Folders = Repository.Sources(Root).ToLookup(
        path => path.Split('/') is [_, _, var folder, _, ..] ? folder : "",
        path => (path, Regex.Replace(Repository.Text(path), "\"[^\"\n]*\"|//.*", "")),
        StringComparer.Ordinal);

    private static IEnumerable<string> Protocols => Folders.Select(folder => folder.Key).Except([.. Core.Keys, ""], StringComparer.Ordinal);

    [Fact]
    public void Each_folder_names_only_the_types_of_the_folders_that_it_may_use()
    {
        Assert.All(Core.Keys.Concat(["Amqp", "Http", "Mqtt"]), folder => Assert.NotEmpty(Folders[folder]));
        foreach (string folder in Core.Keys.Concat(Protocols))
        {
            string[] allowed = ["", folder, .. Core.GetValueOrDefault(folder, ForProtocols)];
            AssertNone(Uses(Folders[folder], TypesOf(Folders.Select(other => other.Key).Except(allowed, StringComparer.Ordinal))));
        }
    }

    [Fact]
    public void Only_the_list_and_the_options_name_a_protocol_outside_its_folder()
    {
        (string, string)[] core =
        [
            .. Core.Keys.Except(["Diagnostics", "Migrations"], StringComparer.Ordinal).SelectMany(folder => Folders[folder]),
            .. Folders[""].Where(file => Path.GetFileName(file.Path) is not ("Protocols.cs" or "GatewayOptions.cs")),
        ];

        AssertNone(Uses(core, TypesOf(Protocols)));
        AssertNone(Uses(core, string.Join('|', Protocols.Select(protocol => $@"{protocol}\w*").Append("VirtualHosts"))));
    }

    [Theory]
    [InlineData(@"MQTTnet|Mqtt[A-Z]\w*", "Mqtt Migrations")]
    [InlineData(@"Http[A-Z]\w*", "Http")]
    [InlineData("AspNetCore", "Http Host")]
    [InlineData(@"Gateway\.Amqp|Amqp[A-Z]\w*", "Amqp Diagnostics")]
    public void The_names_and_libraries_of_a_protocol_stay_in_its_folder(string names, string folders) => AssertNone(Uses(
        Folders.Where(folder => folder.Key != "" && !folders.Split(' ').Contains(folder.Key, StringComparer.Ordinal)).SelectMany(files => files),
        names));

    [Fact]
    public void No_class_looks_its_collaborators_up()
    {
        // Only the lines that list a run's parts see the container.
        string[] lines =
        [
            .. Folders.SelectMany(files => files).SelectMany(file => file.Code.Split('\n'))
                .Where(line => Regex.IsMatch(line, @"\b(IServiceProvider|Get(Required)?(Keyed)?Services?|RequestServices)\b")),
        ];

        Assert.NotEmpty(lines);
        Assert.All(lines, line => Assert.Matches(@"\.AddSingleton\b|GetRequiredService<GatewayRun>", line));
    }

    [Fact]
    public void The_AMQP_model_has_no_thread_or_clock()
    {
        string[] files = [.. Repository.Sources($"{Root}/Amqp/Model")];

        Assert.NotEmpty(files);
        Assert.DoesNotContain(files, path => Regex.IsMatch(
            Repository.Text(path), @"\b(Task|RunLifetime|TimeProvider|DateTime(Offset)?|Environment|Thread)\b"));
    }

    [Fact]
    public void Only_a_generator_splits_a_class_of_the_gateway() => Assert.All(
        Folders.SelectMany(files => files).SelectMany(file => Regex.Matches(file.Code, @"\bpartial (class|record|struct) .*")),
        partial => Assert.Matches("JsonSerializerContext|GatewayLog", partial.Value));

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

    private static void AssertNone(string[] uses) => Assert.True(uses.Length == 0, string.Join('\n', uses));

    /// <summary>Returns a pattern for the types that folders declare. Those in a namespace of their own are known by that.</summary>
    private static string TypesOf(IEnumerable<string> folders)
    {
        const string Declaration = @"^namespace Bft\.Gateway\.(?<space>\w+)|^internal [a-z ]*(class|record|struct|enum|interface) (?<type>[A-Z]\w*)";
        HashSet<string> names = new(StringComparer.Ordinal);
        foreach ((_, string code) in folders.SelectMany(folder => Folders[folder]))
        {
            MatchCollection found = Regex.Matches(code, Declaration, RegexOptions.Multiline);
            names.UnionWith(found[0].Groups["space"] is { Success: true } space
                ? [$@"Gateway\.{space.Value}", $@"{space.Value}\.\w+"]
                : found.Select(type => $@"(?<!\.){type.Groups["type"].Value}"));
        }

        return string.Join('|', names);
    }

    /// <summary>Finds names in files. One that these files also give to a property or a value of an enum does not count.</summary>
    private static string[] Uses(IEnumerable<(string Path, string Code)> files, string names)
    {
        const string Member = @"\b(?!is |or |not |new |as |return )[\w\]>?]+ (?<name>[A-Z]\w*)( \{ get| =>|[,)])|> (?<name>[A-Z]\w*)( \{ get|,)|^ +(?<name>[A-Z]\w*),$";
        HashSet<string> members = [.. files.SelectMany(file => Regex.Matches(file.Code, Member, RegexOptions.Multiline))
            .Select(member => member.Groups["name"].Value)];
        return
        [
            .. files.SelectMany(file => Regex.Matches(file.Code, $@"\b({names})\b").Where(found => !members.Contains(found.Value))
                .Select(found => $"{file.Path}: {found.Value}")).Distinct(StringComparer.Ordinal),
        ];
    }
}
