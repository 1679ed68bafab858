using Bft.Messaging;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Gateway;

/// <summary>Lists the classes of which a run has one. Each gets what its constructor names, and none sees the container.</summary>
internal static class RunParts
{
    /// <summary>The result disposes what it has made, and leaves the arguments to their owner.</summary>
    public static ServiceProvider Build(
        MessageBus bus, GatewayOptions options, Monitoring monitoring, Access access, IOwnTopic ownTopic, RunLifetime lifetime)
    {
        ServiceCollection parts = new();
        parts.AddSingleton(bus).AddSingleton(bus.Client).AddSingleton(monitoring).AddSingleton(access).AddSingleton(lifetime);
        parts.AddSingleton(options).AddSingleton(options.Limits).AddSingleton(options.Time);
        parts.AddSingleton(new NameMap(options.Topics, options.Root));

        parts.AddSingleton(ownTopic).AddSingleton<IFencing>(ownTopic).AddSingleton(ownTopic.StateLock);
        parts.AddSingleton(ownTopic.Store).AddSingleton<StateStore>(ownTopic.Store);

        parts.AddSingleton<TopicSet>().AddSingleton<TopicSource>().AddSingleton<EntryDecoder>().AddSingleton<SerialNumbers>();
        parts.AddSingleton<RetainedStore>().AddSingleton<UndeliveredMessages>().AddSingleton<QuorumWatch>().AddSingleton<PollPause>();
        parts.AddSingleton<TopicHolds>().AddSingleton<IRunLoop>(run => run.GetRequiredService<TopicHolds>());
        parts.AddSingleton<DirectoryWatch>().AddSingleton<IRunLoop>(run => run.GetRequiredService<DirectoryWatch>());
        parts.AddSingleton<IRunLoop, TopicWatch>();

        parts.AddSingleton<TopicWriter>().AddSingleton<LargeMessageRoom>().AddSingleton<OwnPositions>();
        parts.AddSingleton<Listeners>().AddSingleton<UploadBudget>().AddSingleton<ClientList>();

        parts.AddSingleton<GatewayRun>().AddSingleton<Readiness>();
        parts.AddSingleton<IRunLoop, SettingsWatch>().AddSingleton<IRunLoop, Tidying>();
        foreach (ProtocolEntry protocol in Protocols.Of(options))
        {
            protocol.AddTo(parts);
        }

        return parts.BuildServiceProvider();
    }
}
