using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace Bft.Testing;

/// <summary>A real MinIO or SeaweedFS on loopback, with one bucket.</summary>
public sealed class ObjectStoreServer : IAsyncDisposable
{
    public const string Bucket = "history";
    public const string AccessKey = "test-access";
    public const string SecretKey = "test-secret-4711";

    private readonly string _root = Directory.CreateTempSubdirectory("bft-store-").FullName;
    private readonly int[] _ports = UnusedPorts(8);
    private readonly string _program;
    private Process? _process;

    private ObjectStoreServer(string program) => _program = program;

    public Uri Endpoint => new($"http://127.0.0.1:{_ports[0]}");

    public int ProcessId => _process!.Id;

    /// <param name="program">Either minio or weed.</param>
    public static async Task<ObjectStoreServer> StartedAsync(string program = "minio")
    {
        // The processes that a test starts inherit it.
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        ObjectStoreServer server = new(program);
        Directory.CreateDirectory(Path.Combine(server._root, "data", program == "minio" ? Bucket : ""));
        await File.WriteAllTextAsync(
            Path.Combine(server._root, "credentials"),
            $"[default]\naws_access_key_id = {AccessKey}\naws_secret_access_key = {SecretKey}\n");
        await File.WriteAllTextAsync(Path.Combine(server._root, "s3.json"), $$"""
            {"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
              "credentials": [{"accessKey": "{{AccessKey}}", "secretKey": "{{SecretKey}}"}]}]}
            """);
        await server.StartAsync();
        return server;
    }

    /// <summary>Writes a tiering file for one witness, and returns its path.</summary>
    public string SettingsFor(string prefix, string localBytes = "64MiB")
    {
        string path = Path.Combine(_root, $"{prefix}.yaml");
        File.WriteAllText(path, $"""
            endpoint: {Endpoint}
            bucket: {Bucket}
            prefix: {prefix}
            localBytes: {localBytes}
            credentialsFile: credentials
            """);
        return path;
    }

    public async Task StartAsync()
    {
        string[] arguments = _program == "minio"
            ? ["server", "--quiet", "--address", $"127.0.0.1:{_ports[0]}", "--certs-dir", "certs", "data"]
            :
            [
                "server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
                "-master.volumeSizeLimitMB=256", "-volume.max=100", "-s3", "-s3.config=s3.json", "-s3.port.iceberg=0",
                $"-s3.port={_ports[0]}", $"-s3.port.grpc={_ports[1]}", $"-master.port={_ports[2]}", $"-master.port.grpc={_ports[3]}",
                $"-volume.port={_ports[4]}", $"-volume.port.grpc={_ports[5]}", $"-filer.port={_ports[6]}", $"-filer.port.grpc={_ports[7]}",
            ];
        _process = Process.Start(new ProcessStartInfo("sh", ["-c", "exec \"$@\" >>log 2>&1", "sh", _program, .. arguments])
        {
            WorkingDirectory = _root,
            Environment =
            {
                ["HOME"] = _root,
                ["MINIO_ROOT_USER"] = AccessKey,
                ["MINIO_ROOT_PASSWORD"] = SecretKey,
                ["MINIO_UPDATE"] = "off",
                ["MINIO_CALLHOME_ENABLE"] = "off",
                ["MINIO_BROWSER"] = "off",
                ["MINIO_CI_CD"] = "on", // It then reserves less memory.
            },
        })!;
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
        using PeriodicTimer again = new(TimeSpan.FromMilliseconds(100));
        while (!await IsReadyAsync(http, limit.Token))
        {
            if (_process.HasExited)
            {
                throw new InvalidOperationException($"{_program} ended: {await File.ReadAllTextAsync(Path.Combine(_root, "log"))}");
            }

            await again.WaitForNextTickAsync(limit.Token);
        }
    }

    /// <summary>Sends SIGKILL.</summary>
    public async Task KillAsync()
    {
        if (_process is { } process)
        {
            process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
            _process = null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        Directory.Delete(_root, recursive: true);
    }

    /// <summary>They lie below the range of outgoing connections, which could take one while the store is down.</summary>
    private static int[] UnusedPorts(int count) => [.. Enumerable.Range(Random.Shared.Next(10_000, 19_000), 1_000).Where(IsUnused).Take(count)];

    private static bool IsUnused(int port)
    {
        using Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private async Task<bool> IsReadyAsync(HttpClient http, CancellationToken cancellationToken)
    {
        try
        {
            using HttpResponseMessage health =
                await http.GetAsync(new Uri(Endpoint, _program == "minio" ? "minio/health/cluster" : "healthz"), cancellationToken);
            return health.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
