using System.Net;
using System.Net.Sockets;
using Bft.Cli.Clusters;
using Bft.Configuration;

namespace Bft.Cli.Dev;

/// <summary>Finds or makes the cluster that `bft dev` runs.</summary>
internal static class DevFolder
{
    public const string Client = "client";
    public const string Gateway = "gateway";

    private const int FirstPort = 7400;
    private const int Witnesses = 4;

    public static string DefaultPath => Path.Combine(
        ClusterFolder.Variable("XDG_DATA_HOME")
            ?? Environment.GetFolderPath(
                Environment.SpecialFolder.LocalApplicationData, Environment.SpecialFolderOption.DoNotVerify),
        "bft",
        "dev");

    /// <exception cref="CommandException">The folder has a cluster that does not run on this machine alone.</exception>
    public static ClusterFolder Open(Session session, string path, int? port)
    {
        path = Path.GetFullPath(path);
        bool isFile = File.Exists(path) || (!Directory.Exists(path) && Path.GetExtension(path) is ".yaml" or ".yml");
        ClusterFolder folder = new(isFile ? path : Path.Combine(path, ClusterFolder.ClusterFileName));
        if (!File.Exists(folder.ClusterFilePath))
        {
            int first = port ?? Enumerable.Range(0, 100).Select(step => FirstPort + (10 * step))
                .FirstOrDefault(start => Enumerable.Range(start, Witnesses).All(IsFree), FirstPort);
            ClusterMaker.Make(
                folder, "dev",
                [.. Enumerable.Range(first, Witnesses).Select(one => new Uri($"https://127.0.0.1:{one}"))],
                [Client, Gateway]);
            File.WriteAllText(folder.DefaultFile, Client + "\n");
            File.WriteAllText(NewMarkerOf(folder), "");
            session.Say($"Created a cluster in {folder.Root}.");
        }

        IReadOnlyList<WitnessEntry> witnesses = ClusterFile.Load(folder.ClusterFilePath).Witnesses;

        // A second process with the key of a witness that runs elsewhere could sign conflicting acknowledgements.
        CommandException.ThrowIf(
            !witnesses.All(one => one.Address.IsLoopback && File.Exists(folder.WitnessKey(one.Index.Value))),
            $"{folder.ClusterFilePath} is not a local cluster: each witness needs a loopback address, and its key beside that file. "
            + "Name a new directory with --cluster.");
        CommandException.ThrowIf(
            port is not null && port != witnesses[0].Address.Port,
            $"--port applies only to a new cluster. To move this one, change the addresses in {folder.ClusterFilePath}.");
        return folder;
    }

    public static string NewMarkerOf(ClusterFolder folder) => Path.Combine(folder.Root, ".new");

    public static bool IsFree(int port)
    {
        using Socket probe = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
