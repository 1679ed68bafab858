using System.Threading.Channels;
using Bft.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Bft.Messaging.Tests;

public sealed class HostingTests : ClusterTest
{
    [Fact]
    public async Task A_hosted_consumer_retries_a_job_and_logs_the_failure()
    {
        Recorder recorder = new();
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services
            .AddSingleton(recorder).AddSingleton<ILoggerProvider>(recorder).AddBftConsumer<Handler>("jobs", new() { RetryDelay = TimeSpan.Zero }));
        await host.StartAsync(Limit);

        await host.Services.GetRequiredService<MessageBus>().PublishAsync("jobs", Text("work"));

        Assert.StartsWith("20 Delivery 1 of job ", await recorder.Lines.Reader.ReadAllAsync(Limit).FirstAsync(line => line.StartsWith("20 ", StringComparison.Ordinal), Limit), StringComparison.Ordinal);
        Assert.Equal("work", await recorder.Done.Task.WaitAsync(Limit));
        await host.StopAsync(Limit);
    }

    [Fact]
    public async Task Health_follows_the_number_of_witnesses_that_serve()
    {
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services.AddHealthChecks().AddBft());
        HealthCheckService health = host.Services.GetRequiredService<HealthCheckService>();
        List<HealthStatus> seen = [];

        for (int witness = 0; witness < 3; witness++)
        {
            seen.Add((await health.CheckHealthAsync(Limit)).Status);
            await Cluster.StopWitnessAsync(witness);
        }

        Assert.Equal([HealthStatus.Healthy, HealthStatus.Degraded, HealthStatus.Unhealthy], seen);
    }

    [Theory]
    [InlineData("", "Set BftOptions.ClusterFile")]
    [InlineData("missing.key", "missing.key")]
    public async Task A_wrong_setting_stops_the_start(string keyFile, string expected)
    {
        using IHost host = Build(keyFile, _ => { });

        Assert.Contains(expected, (await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync(Limit))).Message, StringComparison.Ordinal);
    }

    private IHost Build(string keyFile, Action<IServiceCollection> add)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        add(builder.Services.AddBft(options => (options.ClusterFile, options.KeyFile) = (Cluster.ClusterFilePath, keyFile)));
        return builder.Build();
    }

    private sealed class Handler(Recorder recorder) : IJobHandler
    {
        public Task HandleAsync(Job job, CancellationToken cancellationToken) =>
            job.DeliveryCount == 1 ? throw new InvalidDataException("Not yet.") : Task.FromResult(recorder.Done.TrySetResult(job.GetText()));
    }

    private sealed class Recorder : ILoggerProvider, ILogger
    {
        public Channel<string> Lines { get; } = Channel.CreateUnbounded<string>();

        public TaskCompletionSource<string> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Lines.Writer.TryWrite(FormattableString.Invariant($"{eventId.Id} {formatter(state, exception)}"));

        public void Dispose() => Lines.Writer.TryComplete();
    }
}
