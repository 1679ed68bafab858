using System.Globalization;
using Bft.Cli.Files;
using Bft.Protocol.Verification;

namespace Bft.Cli.Clusters;

/// <summary>Where evidence that a command meets is kept: evidence/ beside the identity. The name follows from the fault, so that the same evidence is one file.</summary>
/// <param name="Path">Made when there is something to keep.</param>
internal sealed record EvidenceFolder(string Path)
{
    private static readonly Lock Writing = new(); // Several witnesses may report the same evidence at once.

    /// <summary>Writes evidence to disk and returns the file's path.</summary>
    /// <exception cref="CommandException">It cannot be written. An earlier file of that name is unchanged.</exception>
    public string Save(VerifiedEvidence evidence)
    {
        string offender = evidence.Witness is { } witness ? string.Create(CultureInfo.InvariantCulture, $"witness-{witness.Value}") : $"publisher-{evidence.Offender.ToString()[..8]}";
        string path = System.IO.Path.Combine(Path, $"{offender}-{evidence.Slot.Stream.ToString()[..8]}-{evidence.Slot.Sequence}.evidence");
        lock (Writing)
        {
            FileProblem.Explaining("write the evidence file", path, () => NewFiles.CreateDirectory(System.IO.Path.GetFullPath(Path)));
            ReplacedFile.WriteAll(path, "the evidence file", evidence.Evidence.Encode());
        }

        return path;
    }

    /// <summary>Saves evidence, and returns a sentence that says where or why not. A full disk must not hide the fault.</summary>
    public string SaveAndDescribe(params IEnumerable<VerifiedEvidence> evidence)
    {
        try
        {
            return $"The evidence is saved in {string.Join(", ", evidence.Select(Save))}.";
        }
        catch (CommandException failure)
        {
            return $"Saving the evidence failed: {failure.Message}";
        }
    }
}
