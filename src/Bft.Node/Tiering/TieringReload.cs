using Bft.Configuration;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Reads the tiering file and the store's secrets again. If they cannot be used, the previous ones stay.</summary>
/// <remarks>It does not depend on the reload of cluster.yaml, so that a mistake in one never holds up the other.</remarks>
/// <param name="settings">The settings of the start. Create the reload before their secrets are read.</param>
/// <param name="apply">Reads the secrets that new settings name, and uses both.</param>
/// <param name="log">The log.</param>
internal sealed class TieringReload(TieringFile settings, Action<TieringFile> apply, ILogger log)
{
    private readonly Lock _lock = new();
    private FileWatch _secrets = new(StoreCredentials.FilesOf(settings));
    private TieringFile? _applied;
    private volatile bool _hasFailed;
    private volatile bool _needsRestart;

    public bool HasFailed => _hasFailed;

    /// <summary>The file names another place, which only a start can check and take.</summary>
    public bool NeedsRestart => _needsRestart;

    public void Run()
    {
        lock (_lock)
        {
            try
            {
                SettingsFile.ThrowIfPipe(settings.Path);
                TieringFile next = TieringFile.Load(settings.Path);
                _needsRestart = next.Location != settings.Location;

                // The settings for another place wait for a restart, but the present place may have new secrets.
                next = _needsRestart ? _applied ?? settings : next;
                _secrets = new FileWatch(StoreCredentials.FilesOf(next));
                SettingsFile.ThrowIfPipe(StoreCredentials.FilesOf(next));
                apply(next);
                _applied = next;
                log.TieringReloaded(settings.Path);
                _hasFailed = false;
            }
            catch (ClusterFileException error)
            {
                _hasFailed = true;
                log.TieringReloadFailed(error.Message);
            }
        }
    }

    /// <summary>New secrets alone end no client's call, because temporary credentials change often.</summary>
    public void RunIfSecretsChanged()
    {
        lock (_lock)
        {
            if (_secrets.HasChanged())
            {
                Run();
            }
        }
    }
}
