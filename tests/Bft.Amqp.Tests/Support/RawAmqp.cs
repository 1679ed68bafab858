using System.Net;
using System.Net.Sockets;

namespace Bft.Amqp.Tests.Support;

/// <summary>An AMQP 0-9-1 client that sends just what a test says, and shares no code with the gateway.</summary>
internal sealed class RawAmqp : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private BufferedStream _input = null!;

    private RawAmqp()
    {
    }

    /// <summary>The largest frame in either direction. A larger one from the broker fails the test.</summary>
    public int FrameMax { get; private set; } = 4096;

    /// <summary>Opens a socket, and sends nothing.</summary>
    public static async Task<RawAmqp> ConnectAsync(int port)
    {
        RawAmqp client = new();
        await client._socket.ConnectAsync(IPAddress.Loopback, port);
        client._input = new BufferedStream(new NetworkStream(client._socket), 16 * 1024);
        return client;
    }

    /// <summary>Connects and logs in as guest, with the capabilities that current clients have.</summary>
    public static async Task<RawAmqp> OpenAsync(int port, int frameMax = 131_072, string virtualHost = "/")
    {
        RawAmqp client = await ConnectAsync(port);
        await client.SendAsync("AMQP\0\0\u0009\u0001"u8.ToArray());
        await client.ExpectAsync(0, "connection.start");
        Table capabilities = [("consumer_cancel_notify", true), ("basic.nack", true), ("publisher_confirms", true)];
        await client.SendAsync(0, new Command(
            "connection.start-ok",
            ("client-properties", new Table { ("capabilities", capabilities) }),
            ("mechanism", "PLAIN"),
            ("response", "\0guest\0guest"),
            ("locale", "en_US")));
        Command tune = await client.ExpectAsync(0, "connection.tune");
        client.FrameMax = frameMax;
        await client.SendAsync(
            0,
            new Command("connection.tune-ok", ("channel-max", tune.Arguments["channel-max"]), ("frame-max", frameMax)),
            new Command("connection.open", ("virtual-host", virtualHost)));
        await client.ExpectAsync(0, "connection.open-ok");
        return client;
    }

    /// <summary>Sends any bytes. <see cref="RawWriter"/> builds frames.</summary>
    public async Task SendAsync(byte[] bytes)
    {
        try
        {
            await _socket.SendAsync(bytes);
        }
        catch (SocketException)
        {
            // The broker has closed the socket, which the next read shows.
        }
    }

    /// <summary>Sends the commands in one write.</summary>
    public Task SendAsync(int channel, params IEnumerable<Command> commands) =>
        SendAsync(commands.Select(command => (channel, command)));

    public Task SendAsync(IEnumerable<(int Channel, Command Command)> commands) => SendAsync(
        commands.Aggregate(new RawWriter(), (writer, next) => writer.Command(next.Channel, next.Command, FrameMax)).ToArray());

    /// <summary>Sends a command, and expects its reply as the next that arrives.</summary>
    public async Task<Command> CallAsync(int channel, Command command)
    {
        await SendAsync(channel, command);
        return await ExpectAsync(channel, $"{command.Name}-ok");
    }

    public async Task<Command> ExpectAsync(int channel, string name)
    {
        (int Channel, Command Command)? next = await ReadAsync();
        return next is { } found && found.Channel == channel && found.Command.Name == name
            ? found.Command
            : throw new InvalidDataException($"Expected {name} on channel {channel}, but got {next?.ToString() ?? "the end"}.");
    }

    /// <summary>Reads the next command with its message, or null if the broker has closed the socket.</summary>
    public async Task<(int Channel, Command Command)?> ReadAsync()
    {
        (byte Type, int Channel, byte[] Payload)? frame;
        do
        {
            frame = await ReadFrameAsync();
        }
        while (frame?.Type == RawWriter.HeartbeatFrame);

        if (frame is not var (type, channel, payload))
        {
            return null;
        }

        Assert.Equal(RawWriter.MethodFrame, type);
        Command command = RawReader.MethodOf(payload);
        if (!command.HasContent)
        {
            return (channel, command);
        }

        // The protocol lets frames of other channels come in between, but neither broker does that.
        (Table properties, long bodyBytes) = RawReader.HeaderOf(await ExpectFrameAsync(RawWriter.HeaderFrame, channel));
        List<byte> body = [];
        while (body.Count < bodyBytes)
        {
            body.AddRange(await ExpectFrameAsync(RawWriter.BodyFrame, channel));
        }

        return (channel, command with { Properties = properties, Body = [.. body] });
    }

    /// <summary>Reads the next frame, or null if the broker has closed the socket.</summary>
    public async Task<(byte Type, int Channel, byte[] Payload)?> ReadFrameAsync()
    {
        if (await ReadBytesAsync(RawWriter.FrameOverhead - 1) is not { } head)
        {
            return null;
        }

        RawReader reader = new(head);
        (byte type, int channel, long size) = ((byte)reader.Number(1), (int)reader.Number(2), reader.Number(4));
        Assert.InRange(size, 0, FrameMax - RawWriter.FrameOverhead);
        byte[] rest = await ReadBytesAsync((int)size + 1) ?? throw new EndOfStreamException("A frame is incomplete.");
        Assert.Equal(RawWriter.FrameEnd, rest[^1]);
        return (type, channel, rest[..^1]);
    }

    /// <summary>Reads so many bytes, or null if the broker closes the socket first.</summary>
    public async Task<byte[]?> ReadBytesAsync(int count)
    {
        byte[] bytes = new byte[count];
        try
        {
            await _input.ReadExactlyAsync(bytes).AsTask().WaitAsync(Timeout);
            return bytes;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Closes the socket without a word to the broker.</summary>
    public void Dispose() => _socket.Dispose();

    private async Task<byte[]> ExpectFrameAsync(byte type, int channel)
    {
        (byte Type, int Channel, byte[] Payload) frame = await ReadFrameAsync() ?? throw new EndOfStreamException();
        Assert.Equal((type, channel), (frame.Type, frame.Channel));
        return frame.Payload;
    }
}
