using System.Globalization;

namespace Bft.Amqp.Tests.Support;

/// <summary>The layout of a method. Each field has a type letter, which <see cref="RawWriter.Value"/> explains.</summary>
internal sealed record MethodLayout(string Name, int ClassId, int MethodId, (string Name, char Type)[] Fields);

/// <summary>The methods and properties of AMQP 0-9-1 with RabbitMQ's extensions, written apart from the gateway's.</summary>
internal static class Methods
{
    private const string Layouts = """
        connection.start 10 10 version-major:B version-minor:B server-properties:F mechanisms:S locales:S
        connection.start-ok 10 11 client-properties:F mechanism:n response:S locale:n
        connection.secure 10 20 challenge:S
        connection.secure-ok 10 21 response:S
        connection.tune 10 30 channel-max:u frame-max:i heartbeat:u
        connection.tune-ok 10 31 channel-max:u frame-max:i heartbeat:u
        connection.open 10 40 virtual-host:n capabilities:n insist:t
        connection.open-ok 10 41 known-hosts:n
        connection.close 10 50 reply-code:u reply-text:n class-id:u method-id:u
        connection.close-ok 10 51
        connection.blocked 10 60 reason:n
        connection.unblocked 10 61
        connection.update-secret 10 70 new-secret:S reason:n
        connection.update-secret-ok 10 71
        channel.open 20 10 out-of-band:n
        channel.open-ok 20 11 channel-id:S
        channel.flow 20 20 active:t
        channel.flow-ok 20 21 active:t
        channel.close 20 40 reply-code:u reply-text:n class-id:u method-id:u
        channel.close-ok 20 41
        exchange.declare 40 10 ticket:u exchange:n type:n passive:t durable:t auto-delete:t internal:t nowait:t arguments:F
        exchange.declare-ok 40 11
        exchange.delete 40 20 ticket:u exchange:n if-unused:t nowait:t
        exchange.delete-ok 40 21
        exchange.bind 40 30 ticket:u destination:n source:n routing-key:n nowait:t arguments:F
        exchange.bind-ok 40 31
        exchange.unbind 40 40 ticket:u destination:n source:n routing-key:n nowait:t arguments:F
        exchange.unbind-ok 40 51
        queue.declare 50 10 ticket:u queue:n passive:t durable:t exclusive:t auto-delete:t nowait:t arguments:F
        queue.declare-ok 50 11 queue:n message-count:i consumer-count:i
        queue.bind 50 20 ticket:u queue:n exchange:n routing-key:n nowait:t arguments:F
        queue.bind-ok 50 21
        queue.purge 50 30 ticket:u queue:n nowait:t
        queue.purge-ok 50 31 message-count:i
        queue.delete 50 40 ticket:u queue:n if-unused:t if-empty:t nowait:t
        queue.delete-ok 50 41 message-count:i
        queue.unbind 50 50 ticket:u queue:n exchange:n routing-key:n arguments:F
        queue.unbind-ok 50 51
        basic.qos 60 10 prefetch-size:i prefetch-count:u global:t
        basic.qos-ok 60 11
        basic.consume 60 20 ticket:u queue:n consumer-tag:n no-local:t no-ack:t exclusive:t nowait:t arguments:F
        basic.consume-ok 60 21 consumer-tag:n
        basic.cancel 60 30 consumer-tag:n nowait:t
        basic.cancel-ok 60 31 consumer-tag:n
        basic.publish 60 40 ticket:u exchange:n routing-key:n mandatory:t immediate:t
        basic.return 60 50 reply-code:u reply-text:n exchange:n routing-key:n
        basic.deliver 60 60 consumer-tag:n delivery-tag:l redelivered:t exchange:n routing-key:n
        basic.get 60 70 ticket:u queue:n no-ack:t
        basic.get-ok 60 71 delivery-tag:l redelivered:t exchange:n routing-key:n message-count:i
        basic.get-empty 60 72 cluster-id:n
        basic.ack 60 80 delivery-tag:l multiple:t
        basic.reject 60 90 delivery-tag:l requeue:t
        basic.recover-async 60 100 requeue:t
        basic.recover 60 110 requeue:t
        basic.recover-ok 60 111
        basic.nack 60 120 delivery-tag:l multiple:t requeue:t
        confirm.select 85 10 nowait:t
        confirm.select-ok 85 11
        tx.select 90 10
        tx.select-ok 90 11
        tx.commit 90 20
        tx.commit-ok 90 21
        tx.rollback 90 30
        tx.rollback-ok 90 31
        """;

    private static readonly Dictionary<string, MethodLayout> ByName = Layouts.Split('\n')
        .Select(line => line.Split(' '))
        .ToDictionary(words => words[0], words => new MethodLayout(words[0], Id(words[1]), Id(words[2]), Fields(words[3..])));

    private static readonly Dictionary<(long, long), MethodLayout> ByIds =
        ByName.Values.ToDictionary(layout => ((long)layout.ClassId, (long)layout.MethodId));

    /// <summary>The properties of a message, in the order of their flags.</summary>
    public static (string Name, char Type)[] Properties { get; } = Fields(
    [
        "content-type:n", "content-encoding:n", "headers:F", "delivery-mode:B", "priority:B", "correlation-id:n",
        "reply-to:n", "expiration:n", "message-id:n", "timestamp:T", "type:n", "user-id:n", "app-id:n", "cluster-id:n",
    ]);

    public static bool Exists(string name) => ByName.ContainsKey(name);

    public static MethodLayout Of(string name) => ByName[name];

    public static MethodLayout Of(long classId, long methodId) => ByIds[(classId, methodId)];

    private static int Id(string word) => int.Parse(word, CultureInfo.InvariantCulture);

    private static (string, char)[] Fields(string[] words) => [.. words.Select(word => (word[..^2], word[^1]))];
}
