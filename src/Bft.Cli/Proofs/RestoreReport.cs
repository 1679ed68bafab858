using Bft.Cli.Output;
using Bft.Protocol.Model;

namespace Bft.Cli.Proofs;

/// <summary>B7: names the restores from backups that a chain shows.</summary>
internal sealed class RestoreReport(IReadOnlyList<Epoch> restores)
{
    public IEnumerable<uint> Epochs => restores.Select(epoch => epoch.Value);

    /// <summary>It is null if there was no restore.</summary>
    public string? Sentence => restores is [] ? null
        : $"The cluster was restored from backups in epoch {string.Join(" and ", Epochs)}, "
            + "so the witnesses may have lost any message from before that.";

    public void Say(Action<TerminalText> say)
    {
        if (Sentence is { } sentence)
        {
            say($"  {sentence}");
        }
    }
}
