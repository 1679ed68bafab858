using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>Makes a <see cref="CommitteeAdmin"/> from the options, with an operator's witness key or with a client's key.</summary>
internal static class CommitteeConnection
{
    /// <summary>The options of a command that needs a witness's key.</summary>
    public static Option[] AsOperator { get; } =
        [Options.Cluster, WitnessKeyOptions.Key, WitnessKeyOptions.Index, Connection.AnswerTime, .. HostOptions.OfClient];

    public static Option[] AsAnybody { get; } = [Options.Identity, .. AsOperator];

    public static CommitteeAdmin Open(Session session)
    {
        ClusterFolder folder = ClusterFolder.Of(session);
        BftClientOptions options = new()
        {
            Cluster = folder.Load(),
            KeyPermissions = HostOptions.KeyPermissionsOf(session),
            Proxy = HostOptions.ProxyOf(session),
            ConnectTimeout = Connection.AnswerTimeOf(session),
        };
        if (WitnessKeyOptions.FileOf(session) is not { } key)
        {
            return new CommitteeAdmin(options with { KeyFile = folder.Identity(session), DataDirectory = HostOptions.DataOf(session) });
        }

        return new CommitteeAdmin(options with { Cluster = options.Cluster.With(KnownTo(session, key, options.Cluster)) }, KeyFilesOf(key));
    }

    public static string DataOf(Session session, string key) =>
        session.Get(HostOptions.Data) ?? Path.Combine(Path.GetDirectoryName(Path.GetFullPath(key))!, ClusterFolder.DataName);

    /// <summary>The witness's own copy of the chain helps when all witnesses of cluster.yaml are gone.</summary>
    public static Committee KnownTo(Session session, string key, ClusterFile cluster) =>
        CommitteeFiles.LoadCopy(Path.Combine(DataOf(session, key), ClusterFile.ChainFileName), cluster.Committee);

    public static string[] KeyFilesOf(string key) =>
        File.Exists(key + ClusterFolder.NextKeySuffix) ? [key, key + ClusterFolder.NextKeySuffix] : [key];

    /// <exception cref="CommandException">The key in this file is not a member's.</exception>
    public static WitnessIndex VoterOf(CommitteeAdmin admin, string keyFile) => admin.Voter ?? throw new CommandException(
        ExitCode.Invalid, $"{keyFile} is not the key of a member in epoch {admin.Cluster.Committee.Epoch.Value}, so it has no vote.");
}
