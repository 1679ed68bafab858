using Bft.Client;

namespace Bft.Bench.Features;

/// <summary>Exports a whole topic into a file, and verifies such a file.</summary>
internal static class Proofs
{
    public static Feature Exports { get; } = new(
        "exports",
        Exporting("library", ExportAsync),
        Exporting("command", (stage, topic) => stage.RunAsync(["export", topic, "--out", stage.PathOf("export")])));

    public static Feature Verification { get; } = new(
        "verification", Verifying("library", VerifyAsync), Verifying("command", (stage, _) => stage.RunAsync(["verify", stage.PathOf("export")])));

    private static Use Exporting(string name, Func<Stage, string, Task> export) => new(name, async (stage, messages) =>
    {
        string topic = await stage.FillAsync(stage.NewTopic(), messages);
        return () => export(stage, topic);
    });

    private static Use Verifying(string name, Func<Stage, Messages, Task> verify) => new(name, async (stage, messages) =>
    {
        await ExportAsync(stage, await stage.FillAsync(stage.NewTopic(), messages));
        return () => verify(stage, messages);
    });

    private static async Task ExportAsync(Stage stage, string topic)
    {
        await using FileStream file = File.Create(stage.PathOf("export"));
        await new TopicExport(stage.Recipient.Client).WriteAsync(topic, file, null, stage.Token);
    }

    private static async Task VerifyAsync(Stage stage, Messages messages)
    {
        long count = 0;
        await using FileStream file = File.OpenRead(stage.PathOf("export"));
        new ProofVerifier(stage.Recipient.Client.Cluster) { OnBatch = batch => count += batch.Count }.Verify(file);
        Stage.Expect(messages.Count, count);
    }
}
