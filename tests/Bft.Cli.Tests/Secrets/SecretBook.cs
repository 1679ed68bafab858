using System.Collections.Concurrent;
using System.Text;

namespace Bft.Cli.Tests.Secrets;

/// <summary>Who may know each secret, by the admins' own words. It uses none of the product's rules.</summary>
internal sealed class SecretBook(Random random)
{
    private readonly List<Secret> _secrets = [];
    private readonly Dictionary<string, string[]> _readers = new(StringComparer.Ordinal);

    public List<string> Steps { get; } = [];

    /// <summary>The routes by which an allowed client got the secret of another, so that the test knows that they work.</summary>
    public ConcurrentDictionary<string, int> Working { get; } = new(StringComparer.Ordinal);

    public bool MayRead(string client, string topic) => !_readers.TryGetValue(topic, out string[]? readers) || readers.Contains(client);

    /// <summary>Returns a text that occurs nowhere else, and that compression leaves as it is.</summary>
    public string Make(string author, string topic)
    {
        Secret secret = new(random.GetHexString(20), author, topic) { Readers = _readers.GetValueOrDefault(topic) };
        secret.EverReaders.UnionWith(secret.Readers ?? []);
        _secrets.Add(secret);
        return secret.Text;
    }

    public void SetReaders(string topic, string[] readers)
    {
        _readers[topic] = readers;
        foreach (Secret secret in _secrets.Where(secret => secret.Topic == topic && !secret.IsPurged))
        {
            secret.Readers = readers;
            secret.EverReaders.UnionWith(readers);
        }
    }

    /// <summary>No later reader may get what the topic had, or a copy of it. Its next messages stay private too.</summary>
    public void Purge(string topic)
    {
        foreach (Secret secret in _secrets.Where(secret => secret.Topic == topic && !secret.IsPurged))
        {
            secret.IsPurged = true;
            secret.Readers = secret.Readers is null ? null : [.. secret.EverReaders];
        }
    }

    public void RemoveClient(string client)
    {
        foreach ((string topic, string[] readers) in _readers.ToArray())
        {
            _readers[topic] = [.. readers.Except([client])];
        }

        foreach (Secret secret in _secrets)
        {
            secret.Readers = secret.Readers?.Except([client]).ToArray();
            secret.EverReaders.Remove(client);
        }
    }

    public void Check(string client, string route, string detail, ReadOnlySpan<byte> got)
    {
        string text = Encoding.Latin1.GetString(got);
        foreach (Secret secret in _secrets.Where(secret => secret.Author != client && text.Contains(secret.Text, StringComparison.Ordinal)))
        {
            Assert.True(
                secret.Readers?.Contains(client) != false,
                $"{client} got {secret.Text} of {secret.Topic} by {route} {detail}, after these steps:\n{string.Join('\n', Steps)}");
            Working.AddOrUpdate(route, 1, (_, count) => count + 1);
        }
    }

    private sealed record Secret(string Text, string Author, string Topic)
    {
        /// <summary>Null for a public one.</summary>
        public string[]? Readers { get; set; }

        /// <summary>A worker that has had the job may get its own letter again after a purge.</summary>
        public HashSet<string> EverReaders { get; } = new(StringComparer.Ordinal);

        public bool IsPurged { get; set; }
    }
}
