using static Bft.Amqp.Tests.Clients.ClientPrograms;

namespace Bft.Amqp.Tests.Clients;

/// <summary>Each program makes its own assertions, and prints a line for each pattern that has passed.</summary>
[Trait("Category", "CI")]
public sealed class OtherLanguageTests(Brokers brokers) : ClientTests(brokers)
{
    private static readonly string[] Patterns =
    [
        "hello_world", "work_queue", "quorum_work_queue", "publish_subscribe", "routing", "topics", "rpc",
        "direct_reply_to", "single_confirms", "batch_confirms", "asynchronous_confirms",
    ];

    [ClientTheory(Pika), MemberData(nameof(Targets))]
    public async Task Pika_runs_the_tutorials_patterns(Target target)
    {
        string[] output = await RunAsync("python", Python, "pika_patterns.py", await AddressOfAsync(target));

        AssertAllPassed(target, output);
    }

    [ClientTheory("node", "npm"), MemberData(nameof(Targets))]
    public async Task Amqplib_runs_the_tutorials_patterns(Target target)
    {
        await WhenNodePackagesInstalled;

        string[] output = await RunAsync("node", "node", "patterns.js", await AddressOfAsync(target));

        AssertAllPassed(target, output);
    }

    [ClientTheory("java", "javac", JavaClient), MemberData(nameof(Targets))]
    public async Task The_Java_client_runs_the_tutorials_patterns(Target target)
    {
        await WhenJavaCompiled;

        string[] output = await RunAsync("java", "java", "-cp", ClassPath, "Patterns", await AddressOfAsync(target));

        AssertAllPassed(target, output);
    }

    [ClientTheory("amqp-publish"), MemberData(nameof(Targets))]
    public async Task Amqp_tools_run_the_patterns_that_they_can_express(Target target)
    {
        string[] output = await RunAsync("shell", "bash", "patterns.sh", await AddressOfAsync(target));

        Assert.Equal(["hello_world", "work_queue", "publish_subscribe", "routing", "topics", "rpc"], output);
    }

    [ClientTheory(Celery), MemberData(nameof(Targets))]
    public async Task Celery_retries_and_schedules_tasks(Target target)
    {
        string[] output = await RunAsync("python", Python, "celery_tasks.py", await AddressOfAsync(target));

        Assert.Equal(
            [
                "result", "retry", "exhausted_retries", "countdown_and_eta", "more_scheduled_than_prefetch",
                "scheduled_tasks_outlive_the_worker",
            ],
            output);
    }

    private static void AssertAllPassed(Target target, string[] output) =>
        Assert.Equal(Patterns.Select(pattern => $"{pattern}: {PublisherOn(target)}"), output);
}
