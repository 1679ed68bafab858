using System.Threading.Channels;
using Bft.Client;
using Bft.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Bft.Messaging.Tests;

public sealed class HostingTests : ClusterTest
{
    protected override TestClusterOptions Options => new() { Topics = ["closed: {publish: [alice], read: [alice]}"] };

    public override ValueTask DisposeAsync()
    {
        Environment.ExitCode = 0;
        return base.DisposeAsync();
    }

    [Fact]
    public async Task A_typed_handler_gets_values_and_what_is_skipped_or_dead_is_logged()
    {
        Recorder recorder = new();
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services
            .AddSingleton(recorder).AddSingleton<ILoggerProvider>(recorder).AddBftConsumer<TypedTests.Resize, Resizer>("jobs"));
        await host.StartAsync(Limit);
        MessageBus bus = host.Services.GetRequiredService<MessageBus>();

        await bus.PublishAsync("jobs", new TypedTests.Ask("EURUSD"), cancellationToken: Limit);
        Assert.Contains("none of the members of Resize", await recorder.LineAsync("21 ", Limit), StringComparison.Ordinal);
        await bus.PublishAsync("jobs", new TypedTests.Resize("a.png", 1), cancellationToken: Limit);
        Assert.Equal("a.png", await recorder.Done.Task.WaitAsync(Limit));
        await bus.PublishAsync("old", 1, new() { TimeToLive = TimeSpan.FromTicks(1) }, Limit);
        Assert.Empty(await bus.ReadAsync("old", new() { UntilEnd = true }, Limit).ToListAsync(Limit));

        Assert.StartsWith("100 Topic 'old': The message ", await recorder.LineAsync("100 ", Limit), StringComparison.Ordinal);
        await host.StopAsync(Limit);
        Assert.Equal(0, Environment.ExitCode);
    }

    [Fact]
    public async Task All_consumers_stop_at_once_and_a_handlers_own_cancellation_error_is_no_failure()
    {
        (Recorder recorder, TaskCompletionSource first, TaskCompletionSource second, TaskCompletionSource cancelled) = (new(), new(), new(), new());
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services.AddSingleton<ILoggerProvider>(recorder)
            .AddBftConsumer("first", async (_, _, stop) =>
            {
                first.SetResult();
                await Task.Delay(Timeout.Infinite, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
                cancelled.SetResult();
                throw new InvalidOperationException("Operation cancelled by user.");
            }, new() { AckWait = Timeout.InfiniteTimeSpan })

            // The host stops this consumer first, and its handler ends only when the other's has been cancelled.
            .AddBftConsumer("second", (_, _, _) =>
            {
                second.SetResult();
                return cancelled.Task;
            }));
        await host.StartAsync(Limit);
        await host.Services.GetRequiredService<MessageBus>().PublishAsync("first", Text("work"));
        await host.Services.GetRequiredService<MessageBus>().PublishAsync("second", Text("work"));
        await Task.WhenAll(first.Task, second.Task).WaitAsync(Limit);

        await host.StopAsync(Limit);

        recorder.Dispose();
        string[] lines = await recorder.Lines.Reader.ReadAllAsync(Limit).ToArrayAsync(Limit);
        Assert.Single(lines, line => line.StartsWith("23 ", StringComparison.Ordinal));
        Assert.DoesNotContain(lines, line => line.StartsWith("24 ", StringComparison.Ordinal) || line.Contains("BackgroundService", StringComparison.Ordinal));
        Assert.Equal(0, Environment.ExitCode);
    }

    [Fact]
    public async Task A_handler_that_outlasts_the_shutdown_is_logged()
    {
        (Recorder recorder, TaskCompletionSource release) = (new(), new());
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services.AddSingleton<ILoggerProvider>(recorder)
            .AddBftConsumer("jobs", (_, job, _) =>
            {
                recorder.Done.SetResult(job.GetText());
                return release.Task;
            }));
        await host.StartAsync(Limit);
        await host.Services.GetRequiredService<MessageBus>().PublishAsync("jobs", Text("work"));
        await recorder.Done.Task.WaitAsync(Limit);

        using CancellationTokenSource shutdown = new(TimeSpan.FromMilliseconds(200));
        await host.StopAsync(shutdown.Token);

        Assert.Contains("jobs did not stop", await recorder.LineAsync("24 ", Limit), StringComparison.Ordinal);
        Assert.Equal(1, Environment.ExitCode);
        release.SetResult();
    }

    [Fact]
    public async Task A_mistake_of_deployment_stops_the_start_and_sets_the_exit_code()
    {
        await RefusedAsync<WorkerSetupException>("Recorder", services => services.AddBftConsumer<Handler>("jobs", null));
        await RefusedAsync<WorkerSetupException>("Recorder", services => services.AddBftConsumer<TypedTests.Resize, Resizer>("jobs"));
        await RefusedAsync<WorkerSetupException>("IDisposable", services => services.AddBftConsumer<IDisposable>("jobs", (_, _, _) => Task.CompletedTask));
        await RefusedAsync<SubscriptionRefusedException>("'read' list", services => services.AddBftConsumer("closed", (_, _, _) => Task.CompletedTask));
        await RefusedAsync<PolicyException>(
            "group/unknown", services => services.AddBftConsumer<int>("jobs", (_, _, _) => Task.CompletedTask, new() { Group = "unknown" }));

        async Task RefusedAsync<T>(string reason, Action<IServiceCollection> add)
            where T : Exception
        {
            Environment.ExitCode = 0;
            using IHost host = Build(Cluster.KeyFileOf("bob"), add);
            Assert.Contains(reason, (await Assert.ThrowsAsync<T>(() => host.StartAsync(Limit))).Message, StringComparison.Ordinal);
            Assert.Equal(1, Environment.ExitCode);
        }
    }

    [Fact]
    public async Task No_job_begins_while_a_later_service_may_still_fail_to_start()
    {
        Recorder recorder = new();
        await Cluster.CreateBus("alice").PublishAsync("jobs", Text("work"), cancellationToken: Limit);
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services
            .AddBftConsumer("jobs", (_, job, _) => Task.FromResult(recorder.Done.TrySetResult(job.GetText())))
            .AddHostedService<FailingMigration>());

        await Assert.ThrowsAsync<IOException>(() => host.StartAsync(Limit));
        await host.StopAsync(Limit);

        Assert.False(recorder.Done.Task.IsCompleted);
    }

    [Fact]
    public async Task A_consumer_that_cannot_start_stops_those_before_it()
    {
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services
            .AddBftConsumer("jobs", (_, _, _) => Task.CompletedTask).AddBftConsumer<Handler>("others"));

        await Assert.ThrowsAsync<WorkerSetupException>(() => host.StartAsync(Limit));

        // The name of a consumer that still ran would be in use.
        await (await Cluster.CreateBus("bob").OpenConsumerAsync("jobs")).DisposeAsync();
    }

    [Fact]
    public async Task A_service_that_a_function_lacks_ends_the_host_with_an_error_and_fails_no_job()
    {
        MessageBus bus = Cluster.CreateBus("bob");
        await bus.PublishAsync("jobs", Text("work"), cancellationToken: Limit);
        IHost host = Build(Cluster.KeyFileOf("bob"), services => services.AddBftConsumer(
            "jobs", (scope, _, _) => Task.FromResult(scope.GetRequiredService<Recorder>()), new() { MaxDeliver = 1 }));

        await Assert.ThrowsAsync<WorkerSetupException>(() => host.RunAsync(Limit));

        Assert.Equal(1, Environment.ExitCode);
        Assert.Equal(1, (await bus.ConsumeAsync("jobs", cancellationToken: Limit).FirstAsync(Limit)).DeliveryCount);
    }

    [Fact]
    public async Task A_handler_whose_constructor_fails_only_for_a_moment_fails_the_delivery_and_not_the_host()
    {
        (Recorder recorder, int constructed) = (new(), 0);
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services
            .AddScoped(_ => ++constructed == 2 ? throw new IOException("The database is down.") : recorder)
            .AddBftConsumer<Handler>("jobs", new() { RetryDelay = TimeSpan.Zero }));
        await host.StartAsync(Limit);

        await host.Services.GetRequiredService<MessageBus>().PublishAsync("jobs", Text("work"));

        Assert.Equal("work", await recorder.Done.Task.WaitAsync(Limit));
        await host.StopAsync(Limit);
    }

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
    public async Task A_handler_can_be_a_function_that_takes_the_services_of_its_scope()
    {
        Recorder recorder = new();
        using IHost host = Build(Cluster.KeyFileOf("bob"), services => services.AddScoped(_ => recorder).AddBftConsumer(
            "jobs", (scope, job, _) => Task.FromResult(scope.GetRequiredService<Recorder>().Done.TrySetResult(job.GetText()))));
        await host.StartAsync(Limit);

        await host.Services.GetRequiredService<MessageBus>().PublishAsync("jobs", Text("work"));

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
        Assert.Equal(1, Environment.ExitCode);
    }

    private IHost Build(string keyFile, Action<IServiceCollection> add)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        add(builder.Services.AddBft(options => (options.ClusterFile, options.KeyFile) = (Cluster.ClusterFilePath, keyFile)));
        return builder.Build();
    }

    private sealed class FailingMigration : IHostedService
    {
        public async Task StartAsync(CancellationToken cancellationToken)
        {
            await Task.Delay(TimeSpan.FromSeconds(3), cancellationToken);
            throw new IOException("The database is down.");
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }

    private sealed class Handler(Recorder recorder) : IJobHandler
    {
        public Task HandleAsync(Job job, CancellationToken cancellationToken) =>
            job.DeliveryCount == 1 ? throw new InvalidDataException("Not yet.") : Task.FromResult(recorder.Done.TrySetResult(job.GetText()));
    }

    private sealed class Resizer(Recorder recorder) : IJobHandler<TypedTests.Resize>
    {
        public Task HandleAsync(Job<TypedTests.Resize> job, CancellationToken cancellationToken) =>
            Task.FromResult(recorder.Done.TrySetResult(job.Value.File));
    }

    private sealed class Recorder : ILoggerProvider, ILogger
    {
        public Channel<string> Lines { get; } = Channel.CreateUnbounded<string>();

        public TaskCompletionSource<string> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public ValueTask<string> LineAsync(string start, CancellationToken limit) =>
            Lines.Reader.ReadAllAsync(limit).FirstAsync(line => line.StartsWith(start, StringComparison.Ordinal), limit);

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Lines.Writer.TryWrite(FormattableString.Invariant($"{eventId.Id} {formatter(state, exception)}"));

        public void Dispose() => Lines.Writer.TryComplete();
    }
}
