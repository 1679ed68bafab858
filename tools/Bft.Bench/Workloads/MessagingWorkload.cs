using System.Globalization;
using Bft.Bench.Measuring;
using Bft.Bench.Results;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Testing;

namespace Bft.Bench;

/// <summary>Measures each messaging pattern beside plain publishing and subscribing, on a test cluster in this process.</summary>
internal sealed class MessagingWorkload(BftTestCluster cluster, BenchOptions options, CancellationToken cancellationToken)
{
    private const string Name = "messaging";
    private const int InFlightMax = 20_000;
    private const int Subjects = 100;

    private readonly BftClient _writer = cluster.Connect("alice");
    private readonly BftClient _reader = cluster.Connect("bob");
    private readonly MessageBus _alice = cluster.CreateBus("alice");
    private readonly MessageBus _bob = cluster.CreateBus("bob");

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        output.Doing(Name);
        long start = Monotonic.Now;
        TestClusterOptions retention = new() { Topics = ["'rate/*': {publish: ['*'], read: ['*'], retainBytes: 200000000}"] };
        await using BftTestCluster cluster = await BftTestCluster.StartAsync(retention, cancellationToken);
        output.Measured(new BenchCase(Name, "test cluster", [new("readyMilliseconds", "ready after (ms)", Monotonic.Since(start).TotalMilliseconds)]));
        await new MessagingWorkload(cluster, options, cancellationToken).MeasureAsync(output);
    }

    private static BenchCase Beside(string name, string figure, string unit, double plain, double pattern) => new(Name, name, [
        new($"plain{figure}", $"plain ({unit})", plain, "N1"),
        new($"pattern{figure}", $"pattern ({unit})", pattern, "N1"),
        new("ratio", "pattern / plain", pattern / Math.Max(plain, 1e-9), "N3")]);

    private async Task MeasureAsync(IBenchOutput output)
    {
        // The first measurement also compiles the witnesses' code, so it is thrown away.
        await RateAsync("rate/warm", 100, message => message, ReadPlainAsync);
        output.Measured(Beside(
            "work queue, 100 B", "PerSecond", "messages/s",
            await RateAsync("rate/small", 100, message => message, ReadPlainAsync),
            await RateAsync("rate/jobs", 100, message => message, ConsumeAsync)));

        await _bob.PublishEncryptionKeyAsync(cancellationToken: cancellationToken);
        Func<Message, Message> encrypt = await _alice.CreateEncoderAsync("rate/sealed", new SendOptions { EncryptTo = ["bob"] }, cancellationToken);
        output.Measured(Beside(
            "encrypted, 1 KiB", "PerSecond", "messages/s",
            await RateAsync("rate/large", 1024, message => message, ReadPlainAsync),
            await RateAsync("rate/sealed", 1024, encrypt, DecryptAsync)));
        output.Measured(await RoundTripAsync());
        output.Measured(await SelectionAsync());
    }

    private async Task<double> RateAsync(string topic, int size, Func<Message, Message> encode, Func<string, Action, CancellationToken, Task> read)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await using Publisher publisher = await _writer.OpenPublisherAsync(topic, new PublisherOptions { KeepReceipts = false }, cancellationToken);
        long received = 0;
        Task[] both = [Task.Run(() => read(topic, () => Interlocked.Increment(ref received), over.Token), over.Token), Task.Run(WriteAsync, over.Token)];
        try
        {
            await await Task.WhenAny([.. both, Task.Delay(options.WarmUp, Monotonic.Time, over.Token)]);
            long before = Interlocked.Read(ref received);
            long start = Monotonic.Now;
            await await Task.WhenAny([.. both, Task.Delay(options.Time, Monotonic.Time, over.Token)]);
            return (Interlocked.Read(ref received) - before) / Monotonic.SecondsSince(start);
        }
        finally
        {
            await over.CancelAsync();
            await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task WriteAsync()
        {
            Message message = new(new byte[size]);
            for (long sent = 0; ; sent++)
            {
                while (sent - Interlocked.Read(ref received) >= InFlightMax)
                {
                    await Task.Delay(TimeSpan.FromMilliseconds(1), Monotonic.Time, over.Token);
                }

                await publisher.SendAsync(encode(message), over.Token);
            }
        }
    }

    private async Task ReadPlainAsync(string topic, Action onMessage, CancellationToken over)
    {
        await using Subscription subscription = await _reader.SubscribeAsync(topic, cancellationToken: over);
        await foreach (Delivery _ in subscription.WithCancellation(over))
        {
            onMessage();
        }
    }

    private async Task ConsumeAsync(string topic, Action onMessage, CancellationToken over)
    {
        ConsumeOptions consuming = new() { Group = "workers", MaxAckPending = 16_384, AllowGaps = true };
        await foreach (Job job in _bob.ConsumeAsync(topic, consuming, over))
        {
            await job.AckAsync(over);
            onMessage();
        }
    }

    private async Task DecryptAsync(string topic, Action onMessage, CancellationToken over)
    {
        await foreach (ReceivedMessage message in _bob.ReadAsync(topic, cancellationToken: over))
        {
            (message.Error is null ? onMessage : throw new Load.LoadFailedException(message.Error.Description))();
        }
    }

    /// <summary>Compares the medians of a request and of a plain delivery, which take turns.</summary>
    private async Task<BenchCase> RoundTripAsync()
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using SemaphoreSlim delivered = new(0);
        await using Publisher publisher = await _writer.OpenPublisherAsync("single", cancellationToken: cancellationToken);
        Task reading = Task.WhenAll(ReadPlainAsync("single", () => delivered.Release(), over.Token), ServeAsync());
        (List<double> plain, List<double> requests, Message message) = ([], [], new Message(new byte[100]));
        for (long start = Monotonic.Now; Monotonic.Since(start) < options.RunTime;)
        {
            TimeSpan begun = Monotonic.Since(start);
            await publisher.SendAsync(message, cancellationToken);
            await delivered.WaitAsync(cancellationToken);
            TimeSpan between = Monotonic.Since(start);
            await _alice.RequestAsync("bob", message, TimeSpan.FromMinutes(1), cancellationToken: cancellationToken);
            plain.Add((between - begun).TotalMilliseconds);
            requests.Add((Monotonic.Since(start) - between).TotalMilliseconds);
        }

        await over.CancelAsync();
        await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return Beside("request", "MillisecondsP50", "ms", plain.Order().ElementAt(plain.Count / 2), requests.Order().ElementAt(plain.Count / 2));

        async Task ServeAsync()
        {
            await foreach (ReceivedMessage request in _bob.ServeAsync(cancellationToken: over.Token))
            {
                await request.ReplyAsync(new Message(request.Payload), over.Token);
            }
        }
    }

    /// <summary>The subjects are interleaved, which makes the tables as large as they can be.</summary>
    private async Task<BenchCase> SelectionAsync()
    {
        const int Each = 200;
        await using Publisher publisher = await _writer.OpenPublisherAsync("subjects", cancellationToken: cancellationToken);
        for (int i = 0; i < Subjects * Each; i++)
        {
            await publisher.SendAsync(new Message(new byte[1024]) { Subject = (i % Subjects).ToString(CultureInfo.InvariantCulture) }, cancellationToken);
        }

        await publisher.FlushAsync(cancellationToken);
        return Beside("1 of 100 subjects, 1 KiB", "Kilobytes", "kB", await KilobytesAsync(null, Subjects * Each), await KilobytesAsync(["99"], Each));

        async Task<double> KilobytesAsync(string[]? subjects, int count)
        {
            long before = _reader.BytesTransferred;
            await using Subscription subscription = await _reader.SubscribeAsync("subjects", new SubscriptionOptions { Subjects = subjects }, cancellationToken);
            _ = await subscription.Take(count).CountAsync(cancellationToken);
            return (_reader.BytesTransferred - before) / 1e3;
        }
    }
}
