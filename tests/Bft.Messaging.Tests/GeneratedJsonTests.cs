using System.Text.Json;
using System.Text.Json.Serialization;

namespace Bft.Messaging.Tests;

/// <summary>Values with generated metadata, as a native program sends and reads them.</summary>
public sealed partial class GeneratedJsonTests : ClusterTest
{
    private static readonly Order Tea = new("tea", [new(2)]);

    [Fact]
    public async Task Generated_metadata_and_reflection_give_the_same_messages_and_the_same_errors()
    {
        MessageBus plain = Cluster.CreateBus("alice"), generated = GeneratedBus();
        await plain.PublishAsync("jobs", Tea, cancellationToken: Limit);
        await plain.PublishAsync("jobs", Tea, Json.Default.Order, cancellationToken: Limit);
        await plain.PublishTextAsync("jobs", """{"item_name":"tea"}""", cancellationToken: Limit);

        var byType = await plain.ReadAsync("jobs", Json.Default.Order, cancellationToken: Limit).Take(3).ToListAsync(Limit);
        var byBus = await generated.ReadAsync<Order>("jobs", cancellationToken: Limit).Take(3).ToListAsync(Limit);

        Assert.All([byType, byBus], read =>
        {
            Assert.Equal(read[0].GetText(), read[1].GetText());
            Assert.Equivalent(Tea, read[0].Value);
            Assert.Equivalent(Tea, read[1].GetValue(Json.Default.Order));
            Assert.Contains("item_name", read[2].Error!.Description, StringComparison.Ordinal);
        });
    }

    [Fact]
    public void A_worker_whose_type_is_missing_from_the_context_does_not_start()
    {
        MessageBus bus = GeneratedBus();

        bus.CheckJobType<Order>();
        Assert.Throws<WorkerSetupException>(bus.CheckJobType<Order[]>);
    }

    private MessageBus GeneratedBus() => Cluster.CreateBus("bob", new() { Serializer = JsonMessageSerializer.For(Json.Default) });

    private sealed record Order(string ItemName, Line[] Lines);

    private sealed record Line(int Count);

    [JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
    [JsonSerializable(typeof(Order))]
    private sealed partial class Json : JsonSerializerContext;
}
