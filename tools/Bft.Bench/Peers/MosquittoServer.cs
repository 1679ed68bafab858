namespace Bft.Bench.Peers;

/// <summary>One Mosquitto with persistence, which saves its memory from time to time and flushes no message before its ack.</summary>
internal static class MosquittoServer
{
    public const string LeftOut = "mosquitto is left out: it is not installed (Debian, Ubuntu: apt-get install mosquitto).";

    public static string? Program { get; } = ServerProcess.Find("mosquitto");

    public static ServerProcess Start(string folder, int port)
    {
        string settings = Path.Combine(folder, "mosquitto.conf");
        File.WriteAllLines(settings, [
            $"user {Environment.UserName}", "persistence true", $"persistence_location {folder}/", "set_tcp_nodelay true",
            FormattableString.Invariant($"listener {port} 127.0.0.1"), "allow_anonymous true"]);
        return ServerProcess.Start(Program!, ["-c", settings], new Dictionary<string, string>(StringComparer.Ordinal), Path.Combine(folder, "mosquitto.log"));
    }
}
