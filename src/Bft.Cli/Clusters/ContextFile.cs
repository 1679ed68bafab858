using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Bft.Cli.Files;

namespace Bft.Cli.Clusters;

/// <summary>The settings that a name stands for. All paths are absolute.</summary>
internal sealed record NamedContext(string Cluster, string? Identity = null, string? Data = null);

/// <summary>The user's named contexts, and which of them is current.</summary>
internal sealed record ContextFile(Dictionary<string, NamedContext> Contexts, string? Current = null)
{
    public const string Variable = "BFT_CONTEXT";

    private static JsonTypeInfo<ContextFile> Format => ContextFileJson.Default.ContextFile;

    public static string FilePath => Path.Combine(
        ClusterFolder.Variable("XDG_CONFIG_HOME")
            ?? Environment.GetFolderPath(Environment.SpecialFolder.ApplicationData, Environment.SpecialFolderOption.DoNotVerify),
        "bft",
        "contexts.json");

    /// <summary>Returns the context of a run. An option beats a variable, and a variable beats the current context.</summary>
    /// <exception cref="CommandException">The context that is named does not exist.</exception>
    public static NamedContext? For(Session session)
    {
        if (session.Get(Options.Context) is { } named)
        {
            return Load().Find(named);
        }

        if (session.Has(Options.Cluster) || ClusterFolder.IsInEnvironment)
        {
            return null;
        }

        ContextFile file = Load();
        return (ClusterFolder.Variable(Variable) ?? file.Current) is { } name ? file.Find(name) : null;
    }

    /// <exception cref="CommandException">The file cannot be read.</exception>
    public static ContextFile Load()
    {
        try
        {
            ContextFile? file = File.Exists(FilePath) ? JsonSerializer.Deserialize(File.ReadAllText(FilePath), Format) : new([]);
            return file is not null && !file.Contexts.ContainsValue(null!) ? file : throw new JsonException("A context is null.");
        }
        catch (JsonException error)
        {
            throw new CommandException(ExitCode.Usage, $"{FilePath} is not a valid list of contexts. Correct it or delete it. {error.Message}");
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of("read the contexts", FilePath, error);
        }
    }

    /// <exception cref="CommandException">There is no such context.</exception>
    public NamedContext Find(string name) => Contexts.GetValueOrDefault(name) ?? throw new CommandException(
        ExitCode.Usage,
        $"there is no context '{name}'. "
        + (Contexts.Count == 0 ? "`bft context add` creates one." : $"The contexts are {string.Join(", ", Contexts.Keys.Order(StringComparer.Ordinal))}."));

    public void Save()
    {
        Directory.CreateDirectory(Path.GetDirectoryName(FilePath)!);
        ReplacedFile.WriteAll(FilePath, "the contexts", [.. JsonSerializer.SerializeToUtf8Bytes(this, Format), (byte)'\n']);
    }
}

[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Web, WriteIndented = true, AllowTrailingCommas = true, ReadCommentHandling = JsonCommentHandling.Skip,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow, AllowDuplicateProperties = false)]
[JsonSerializable(typeof(ContextFile))]
internal sealed partial class ContextFileJson : JsonSerializerContext;
