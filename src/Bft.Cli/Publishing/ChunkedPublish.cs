using System.Globalization;
using System.Text;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Cli.Proofs;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Publishing;

/// <summary>`bft publish --chunked`: publishes one large message, and shows how much of it is certified.</summary>
internal sealed class ChunkedPublish(Session session, PublishSource source) : IProgress<long>
{
    private readonly long _begun = session.Time.GetTimestamp();
    private Action? _onProgress;
    private long _certified;

    private double Seconds => session.Time.GetElapsedTime(_begun).TotalSeconds;

    public async Task RunAsync(Connection connection, Topic topic, ReplacedFile? receipt)
    {
        string path = session.Get(PublishOptions.OneFile) ?? InputFile.StandardInput;
        await using InputFile input = await PublishSource.OpenAsync(path, session.Interrupted);
        long total = path != InputFile.StandardInput && File.Exists(path) ? new FileInfo(path).Length : 0;
        await using MessageBus bus = connection.CreateBus(new PublisherOptions
        {
            KeepJournal = !session.Get(PublishOptions.NoJournal),
            DisposeTimeout = TimeSpan.Zero,
        });
        SendOptions options = PatternOptions.SendOptionsOf(session) with
        {
            Subject = source.Template.Subject,
            Key = Encoding.UTF8.GetString(source.Template.Key.Span),
            Headers = source.Template.Headers,
        };

        // A slow pipe is no silent cluster.
        await using IdleTimeout idleTimeout = new(
            connection.Watch, session.Get(PublishOptions.Timeout), TimeSpan.FromSeconds(60), () => !input.IsReading, "nothing was certified", session.Interrupted);
        _onProgress = idleTimeout.OnProgress;
        PublishedMessage manifest;
        try
        {
            await using ProgressLine progress = new(session, () => Bar(total), isHidden: source.IsTyped);
            manifest = await bus.PublishLargeAsync(topic.Name, input, options, this, idleTimeout.Token);
        }
        catch (OperationCanceledException) when (idleTimeout.Failure is { } failure)
        {
            throw new CommandException(failure.Code, $"{failure.Message} Readers get all of the message or nothing. Publish it again.");
        }
        catch (ArgumentException tooLarge)
        {
            throw new CommandException(ExitCode.Invalid, tooLarge.Message.Split(" (Parameter")[0]);
        }

        Timestamps timestamps = new(session, connection.Client);
        receipt?.Write((await timestamps.AddAsync(manifest.ToReceipt())).Encode());
        receipt?.Complete();
        Summarize(topic, manifest);
        timestamps.ThrowIfFailed();
    }

    public void Report(long value)
    {
        Volatile.Write(ref _certified, value);
        _onProgress?.Invoke();
    }

    private string Bar(long total)
    {
        long done = Volatile.Read(ref _certified);
        string bar = Amounts.Bar(done, total < done ? 0 : total);
        return string.Create(CultureInfo.InvariantCulture, $"{bar}{done / 1e6:N0} MB certified, {done / 1e6 / Seconds:N0} MB/s");
    }

    private void Summarize(Topic topic, PublishedMessage manifest)
    {
        double seconds = Math.Round(Seconds, 3);
        session.Say(string.Create(CultureInfo.InvariantCulture, $"✓ A large message of {Counted.Bytes(_certified)} was certified in {seconds} s."));
        session.Event(new PublishedLargeEvent(
            Messages: 1, _certified, seconds, topic.Name, manifest.Batch.Header.Id.ToString(), manifest.Sequence.Value));
    }
}
