using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace Bft.Gateway.Tests;

/// <summary>Mosquitto on loopback, with its sessions on disk.</summary>
internal sealed class Mosquitto(params string[] settings) : IMqttServer, IAsyncDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-mosquitto-").FullName;
    private readonly Socket _reserved = ReservePort();
    private Process? _process;

    public int MqttPort => ((IPEndPoint)_reserved.LocalEndPoint!).Port;

    public async Task<Mosquitto> StartAsync()
    {
        string file = Path.Combine(_folder, "mosquitto.conf");
        await File.WriteAllLinesAsync(file, [
            $"user {Environment.UserName}", "log_dest none", "persistence true", $"persistence_location {_folder}/", "set_tcp_nodelay true",
            $"listener {MqttPort} 127.0.0.1", "allow_anonymous true", .. settings]);
        _process = Process.Start(new ProcessStartInfo("mosquitto", ["-c", file]) { RedirectStandardError = true })!;
        while (true)
        {
            Assert.Null(_process.HasExited ? await _process.StandardError.ReadToEndAsync() : null);
            using TcpClient probe = new();
            if (await Record.ExceptionAsync(() => probe.ConnectAsync(IPAddress.Loopback, MqttPort)) is null)
            {
                return this;
            }

            await Task.Delay(10);
        }
    }

    public async Task RestartAsync()
    {
        Assert.Null(OutsideProgram.ErrorOf("sh", "-c", $"kill {_process!.Id}"));
        await _process.WaitForExitAsync();
        _process.Dispose();
        await StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _process?.Kill();
        await (_process?.WaitForExitAsync() ?? Task.CompletedTask);
        _process?.Dispose();
        _reserved.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    /// <summary>A socket that is bound and does not listen keeps other tests from getting the port.</summary>
    private static Socket ReservePort()
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }
}
