using System.Text.Json;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Reads the first version of the state, which has one JSON file for each session, group, cursor and topic.</summary>
internal sealed class Version1Files(string folder, ILogger log)
{
    private const string Extension = ".1.json";

    private readonly List<string> _moved = []; // bound: the files

    /// <summary>Whether the log has taken their place, so that they are only left over from a crash during the upgrade.</summary>
    public bool AreOutdated { get; set; }

    public static string[] In(string folder) => Directory.GetFiles(folder, $"*{Extension}");

    /// <summary>Passes each saved thing of a kind to a function, which must put it into the store.</summary>
    /// <param name="kind">The beginning of the files' names.</param>
    /// <param name="restore">Takes a file's content.</param>
    /// <param name="isWanted">Decides which files are moved now, in place of <see cref="AreOutdated"/>. The others stay.</param>
    public void Load<T>(string kind, Action<T> restore, Func<T, bool>? isWanted = null)
    {
        foreach (string path in Directory.GetFiles(folder, $"{kind}-*{Extension}"))
        {
            try
            {
                T saved = JsonSerializer.Deserialize(File.ReadAllBytes(path), StateJson.Of<T>())
                    ?? throw new FormatException("It is null.");
                if (isWanted?.Invoke(saved) ?? !AreOutdated)
                {
                    restore(saved);
                }
                else if (isWanted is not null)
                {
                    continue;
                }

                _moved.Add(path);
            }
            catch (Exception error)
                when (error is JsonException or FormatException or ArgumentException or InvalidOperationException)
            {
                log.Damaged(path);
                File.Move(path, path + ".damaged", overwrite: true);
            }
        }
    }

    /// <summary>Call it when what was loaded has been committed.</summary>
    public void Delete()
    {
        _moved.ForEach(File.Delete);
        _moved.Clear();
    }
}
