using System.Runtime.InteropServices;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>The bare process; `bft node` does the same with more comfort.</summary>
/// <remarks>For top-level statements, ASP.NET Core generates a public Program, which would clash with a user's own.</remarks>
internal static class NodeProgram
{
    public static async Task<int> Main(string[] args)
    {
        if (args is not [string cluster, string key, string data])
        {
            await Console.Error.WriteLineAsync("usage: bft-node CLUSTER.YAML KEY-FILE DATA-DIRECTORY");
            return NodeExitCode.Settings;
        }

        using Timer trimming = NativeHeap.KeepTrimmed();
        using CancellationTokenSource stop = new();
        void OnSignal(PosixSignalContext context)
        {
            context.Cancel = true;
            stop.Cancel();
        }

        using PosixSignalRegistration terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);
        using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal);
        using PosixSignalRegistration quit = PosixSignalRegistration.Create(PosixSignal.SIGQUIT, OnSignal);
        try
        {
            NodeOptions options = new() { ClusterFile = cluster, KeyFile = key, DataDirectory = data };
            await NodeHost.RunAsync(options, stop.Token);
            return NodeExitCode.Ok;
        }
        catch (NodeFailure failure)
        {
            await FailureOutput.TryPrintAsync(() => Console.Error.WriteLine(PlainText.Escape(failure.Message)));
            return failure.ExitCode;
        }
    }
}
