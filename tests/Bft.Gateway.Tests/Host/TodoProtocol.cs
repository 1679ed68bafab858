using System.Net;
using System.Text;
using System.Text.Json.Serialization;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway.Tests;

/// <summary>A protocol that the gateway does not know. It answers one line: "put TEXT" publishes, and "take" gives each text once.</summary>
internal sealed class TodoProtocol(
    TopicSet feeds, TopicWriter writer, TopicHolds holds, StateStore state, StateLock stateLock, Listeners listeners,
    GatewayOptions options, RunLifetime lifetime, Monitoring monitoring) : IProtocol
{
    private static readonly ValueKind<TodoState> Kind = new("todo", TodoJson.Default.TodoState);

    private readonly Topic _topic = options.Topics[0];
    private Cursor _position = new(options.Topics[0]);
    private int _taken;

    public string? WhyStarting => stateLock.Locked(() => feeds.Find(_topic)?.HasPosition == true) ? null : "finding its list";

    public void Load()
    {
        state.Load(Kind, (_, saved) =>
        {
            _position = Cursors.Parse(saved.Position);
            _taken = saved.Taken;
        });
        holds.OnAsked += AddNeeds;
        monitoring.Gauge("bft_gateway_todo_taken", () => _taken, "The texts that were taken.");
    }

    public Task<IListener> ListenAsync(IPEndPoint address, ConnectionBudget budget) =>
        Task.FromResult(listeners.Open("Todo", address, budget.Lasting, ServeAsync));

    private void AddNeeds(TopicNeeds needs)
    {
        if (needs.From.Topic == _topic)
        {
            needs.AddFrom(_position);
        }
    }

    private async Task ServeAsync(Transport transport)
    {
        using StreamReader input = new(transport.Input.AsStream());
        string? line = await input.ReadLineAsync(lifetime.Stopping);
        string answer = line?.Split(' ') is ["put", var text] ? await PutAsync(text) : await TakeAsync();
        await transport.Output.WriteAsync(Encoding.UTF8.GetBytes($"{answer}\n"), lifetime.Stopping);
    }

    private async Task<string> PutAsync(string text)
    {
        await writer.PublishAsync(new Publication(_topic, new Message(Encoding.UTF8.GetBytes(text))), hasReceipt: false, lifetime.Stopped);
        return "ok";
    }

    private async Task<string> TakeAsync()
    {
        Signal more = new();
        Entry? next = null;
        bool hasGap = false;
        FeedReader reader = stateLock.Locked(() => new FeedReader(feeds.Open(_topic)!, _position.Copy(), more.Set, _ => hasGap = true));
        await stateLock.WaitUntilAsync(more, () => (next = reader.TryRead()) is not null || hasGap, lifetime.Stopping);
        Task saved;
        using (stateLock.Enter())
        {
            reader.Stop();
            _position = reader.Position;
            state.Put(Kind, "", new TodoState(_position.Encode(), ++_taken));
            saved = state.SaveAsync();
        }

        await saved;
        return hasGap ? "gap" : $"{_taken}: {Encoding.UTF8.GetString(next!.Message.Payload.Span)}";
    }
}

internal sealed record TodoState(byte[] Position, int Taken);

[JsonSerializable(typeof(TodoState))]
internal sealed partial class TodoJson : JsonSerializerContext;
