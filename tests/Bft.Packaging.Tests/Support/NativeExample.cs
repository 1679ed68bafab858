namespace Bft.Packaging.Tests.Support;

/// <summary>A user's program for Native AOT, which uses the parts of the libraries that `bft` does not contain.</summary>
internal static class NativeExample
{
    /// <summary>The compiler checks all code of a root assembly, and not only what the program calls.</summary>
    public const string Settings = """
        <PropertyGroup>
          <PublishAot>true</PublishAot>
          <TrimmerSingleWarn>false</TrimmerSingleWarn>
        </PropertyGroup>
        <ItemGroup>
          <FrameworkReference Include="Microsoft.AspNetCore.App" />
          <TrimmerRootAssembly Include="Bft.Client;Bft.Hosting;Bft.Messaging" />
        </ItemGroup>
        """;

    public const string Output = "hello, a.png, 640";

    public const string Source = """
        using System.Text.Json;
        using System.Text.Json.Serialization;
        using Bft.Hosting;
        using Bft.Messaging;
        using Google.Protobuf.WellKnownTypes;
        using Microsoft.Extensions.DependencyInjection;
        using Microsoft.Extensions.Hosting;

        await using (MessageBus bus = MessageBus.Connect("cluster.yaml", "clients/client/identity.key"))
        {
            await bus.PublishAsync("names", new StringValue { Value = "hello" });
            await bus.PublishAsync("jobs", new Resize("a.png", 640), Json.Default.Resize);
            Console.Write($"{(await bus.ReadAsync<StringValue>("names").FirstAsync()).Value.Value}, ");
            Console.Write($"{(await bus.ReadAsync("jobs", Json.Default.Resize).FirstAsync()).Value.File}, ");
        }

        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddBftConsumer<Resize, Resizer>("jobs").AddBft(options =>
        {
            (options.ClusterFile, options.KeyFile) = ("cluster.yaml", "clients/client/identity.key");
            options.Bus = new BusOptions { Serializer = JsonMessageSerializer.For(Json.Default) };
        });
        await builder.Build().RunAsync();

        record Resize(string File, int Width);

        class Resizer : IJobHandler<Resize>
        {
            public Task HandleAsync(Job<Resize> job, CancellationToken stop) => Console.Out.WriteLineAsync($"{job.Value.Width}");
        }

        [JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
        [JsonSerializable(typeof(Resize))]
        partial class Json : JsonSerializerContext;
        """;
}
