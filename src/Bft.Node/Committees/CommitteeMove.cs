using Bft.Configuration;
using Bft.Protocol.Membership;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>E1: what the host does when the core adopts a committee. Calls exist only between parties in the same epoch.</summary>
internal sealed class CommitteeMove(NodeOptions options, NodeIdentity identity, PeerLinks peers, NodeLifetime lifetime, ILogger log)
{
    /// <summary>Runs on the core's thread, and does not wait.</summary>
    public void To(Committee committee)
    {
        identity.MoveTo(committee);
        lifetime.EndCalls("The committee has changed. Open the call again.");
        peers.Update(reconnects: true);
        if (committee.Change is { IsRestore: true })
        {
            log.Restored(committee.Epoch.Value);
        }
        else
        {
            log.CommitteeChanged(committee.Epoch.Value, string.Join(", ", committee.Members));
        }

        if (string.Join(", ", identity.SettingsForRestart(options)) is { Length: > 0 } later)
        {
            log.RestartNeeded(later);
        }

        _ = Task.Run(SaveCopy);
    }

    public void SaveCopy()
    {
        string path = NodeIdentity.ChainCopyOf(options);
        try
        {
            CommitteeFiles.SaveCopy(path, identity.Committee);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            log.ChainNotSaved(path, failure.Message);
        }
    }
}
