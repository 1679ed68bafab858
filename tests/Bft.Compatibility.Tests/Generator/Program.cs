using System.Text.RegularExpressions;
using Bft.Compatibility.Tests;
using Bft.Configuration;

if (args is not [string sourceArgument, string programArgument, string outputArgument, .. string[] chosen]
    || (chosen is [] && Path.Exists(outputArgument)))
{
    Console.Error.WriteLine("Usage: Generator RELEASED_SOURCE RELEASED_BFT_PROGRAM NEW_FIXTURE_FOLDER [PART...]");
    return 1;
}

string source = Path.GetFullPath(sourceArgument);
string program = Path.GetFullPath(programArgument);
string output = Directory.CreateDirectory(outputArgument).FullName;
using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(15));

Dictionary<string, Func<Task>> parts = new()
{
    ["base"] = WriteBaseAsync,
#if PROMISES
    ["manual"] = () => ManualCode.WriteAsync(source, program, output, timeout.Token),
    ["promises"] = () => PromiseData.WriteAsync(new(program, output, timeout.Token)),
    ["restored"] = () => RestoreData.WriteAsync(new(program, output, timeout.Token)),
#endif
#if ORGANISATION
    ["organisation"] = () => OrganisationData.WriteAsync(new(program, output, timeout.Token)),
    ["reserved"] = () => TakeOverRecords.WriteAsync(new(program, output, timeout.Token)),
#elif CLUSTERS
    ["messaging"] = () => MessagingData.WriteAsync(new(program, output, timeout.Token)),
    ["tiered"] = () => TieredData.WriteAsync(new(program, output, timeout.Token)),
    ["changed"] = () => CommitteeData.WriteChangedAsync(new(program, output, timeout.Token)),
    ["votes"] = () => CommitteeData.WriteVotesAsync(new(program, output, timeout.Token)),
    ["taking-over"] = () => CommitteeData.WriteTakeOverAsync(new(program, output, timeout.Token)),
#endif
};
foreach (string part in chosen is [] ? [.. parts.Keys] : chosen)
{
    await parts[part]();
}

return 0;

async Task WriteBaseAsync()
{
    await new StoredData(program, output, timeout.Token).WriteAsync();

    using ClusterFolder initialized = new();
    string[] init = ["init", "--out", ".", "--client", "alice", "--client", "bob", "--unix", "/run/bft"];
    await ChildProcess.RunAsync(program, initialized.Root, init, timeout.Token);
    SaveConfiguration("init", initialized.Yaml);
    SaveConfiguration("annotated", Path.Combine(source, "cluster.yaml"));
    SaveCode("README.md", "readme");
    SaveCode("docs/client.md", "client");
}

void SaveConfiguration(string name, string yaml)
{
    string folder = Directory.CreateDirectory(Path.Combine(output, "configuration")).FullName;
    File.Copy(yaml, Path.Combine(folder, $"{name}.yaml"));
    File.WriteAllLines(Path.Combine(folder, $"{name}.settings.txt"), ClusterSettings.Describe(ClusterFile.Load(yaml)));
}

// Joins the C# blocks of a page, unchanged and in their order.
void SaveCode(string page, string name)
{
    string folder = Directory.CreateDirectory(Path.Combine(output, "examples")).FullName;
    MatchCollection blocks = Regex.Matches(File.ReadAllText(Path.Combine(source, page)), "(?s)```csharp\n(.*?)```");
    string code = string.Join('\n', blocks.Select(block => block.Groups[1].Value));
    File.WriteAllText(Path.Combine(folder, $"{name}.cs.txt"), code);
}
