using Bft.Configuration;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Reads cluster.yaml and the TLS certificate again. If they cannot be used, the witness keeps the previous ones.</summary>
/// <remarks>Each reload reports every edit that is not in effect, and not only those since the reload before.</remarks>
internal sealed class ConfigurationReload(NodeOptions options, NodeIdentity identity, NodeLifetime lifetime, ConnectionLimiter limiter, ILogger log)
{
    private volatile bool _hasFailed;

    /// <summary>Whether the last reload failed. Any thread may read it.</summary>
    public bool HasFailed => _hasFailed;

    /// <summary>Is called after each reload, as the followers and the addresses of peers may have changed.</summary>
    public Action? Reloaded { get; init; }

    /// <summary>Null if tiering is off.</summary>
    public TieringReload? Tiering { get; init; }

    /// <summary>Watches all that a reload reads, for hosts that cannot send SIGHUP.</summary>
    public static FileWatch WatchFiles(NodeOptions options)
    {
        (string certificate, string key) = TlsCertificate.PathsOf(options);
        string chain = ClusterFile.ChainPathOf(options.ClusterFile);
        return new FileWatch(
            options.ClusterFile, chain, certificate, key, options.KeyFile, options.KeyFile + NodeOptions.NextKeySuffix, options.TieringFile);
    }

    /// <param name="cluster">The settings that apply now.</param>
    /// <param name="log">The log.</param>
    /// <param name="before">The settings before a reload. An edit of an entry that is not used is a warning.</param>
    public static void LogWarnings(ClusterFile cluster, ILogger log, ClusterFile? before = null)
    {
        foreach (string warning in cluster.Warnings)
        {
            log.ClusterFileWarning(warning);
        }

        EntryNote[] known = EntryNotes.Of(before ?? cluster);
        foreach (EntryNote note in EntryNotes.Of(cluster))
        {
            if (note.Unused is null || known.Contains(note))
            {
                log.EntryNote(note.Text);
            }
            else
            {
                log.ClusterFileWarning(note.Text);
            }
        }
    }

    public void Run()
    {
        try
        {
            Tiering?.Run();
            ClusterFile before = identity.Cluster;
            identity.Reload(options);
            limiter.KeepOnly(identity.Certificate.Pin);
            lifetime.EndCalls();
            Reloaded?.Invoke();
            _hasFailed = false;
            LogWarnings(identity.Cluster, log, before);
            string[] later =
            [
                .. identity.SettingsForRestart(options),
                .. identity.KeysForRestart(options),
                .. Tiering?.NeedsRestart == true ? ["the tiering file"] : Array.Empty<string>(),
            ];
            if (later.Length > 0)
            {
                log.RestartNeeded(string.Join(", ", later));
            }

            log.Reloaded(options.ClusterFile, identity.Cluster.Clients.Count, identity.Cluster.Topics.Count);
        }
#pragma warning disable CA1031 // Whatever is wrong with the new files, the witness runs on with the old.
        catch (Exception error)
        {
            _hasFailed = true;
            log.ReloadFailed(NodeFailure.Of(error).Message);
        }
#pragma warning restore CA1031
    }
}
