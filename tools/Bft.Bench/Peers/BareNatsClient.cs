using System.Buffers.Text;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Bft.Bench.Peers;

/// <summary>Handles one message. The spans are valid only until it returns, and those that the message lacks are empty.</summary>
internal delegate void NatsHandler(ReadOnlySpan<byte> replyTo, ReadOnlySpan<byte> headers, ReadOnlySpan<byte> payload);

/// <summary>The least that a NATS client can do: one subscription, and publishing into a buffer.</summary>
/// <remarks>The benchmark shares its processors with the servers, so a full library's work would lower the figures of NATS.</remarks>
internal sealed class BareNatsClient : IDisposable
{
    private const int BufferBytes = 64 * 1024;

    private readonly TcpClient _socket = new() { NoDelay = true };
    private readonly Lock _writing = new();
    private readonly TaskCompletionSource _subscribed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Stream _stream = Stream.Null;
    private Stream _output = Stream.Null;
    private byte[] _input = new byte[4 * BufferBytes];
    private int _start;
    private int _end;

    public required NatsHandler OnMessage { get; init; }

    /// <summary>Is told why the connection has ended, also after <see cref="Dispose"/>.</summary>
    public required Action<string> OnEnded { get; init; }

    /// <param name="port">On 127.0.0.1.</param>
    /// <param name="certificateFile">The server's certificate, or null without TLS.</param>
    /// <param name="subject">What to subscribe to.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task OpenAsync(int port, string? certificateFile, string subject, CancellationToken cancellationToken)
    {
        await _socket.ConnectAsync(IPAddress.Loopback, port, cancellationToken);
        _stream = _socket.GetStream();
        ReadLine(); // The server introduces itself before TLS begins.
        if (certificateFile is not null)
        {
            using X509Certificate2 own = X509CertificateLoader.LoadCertificateFromFile(certificateFile);
            SslStream secured = new(_stream);
            _stream = secured;
            X509ChainPolicy trust = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
            trust.CustomTrustStore.Add(own);
            await secured.AuthenticateAsClientAsync(new() { TargetHost = "127.0.0.1", CertificateChainPolicy = trust }, cancellationToken);
        }

        _output = new BufferedStream(_stream, BufferBytes);
        Send(Encoding.ASCII.GetBytes($"CONNECT {{\"verbose\":false,\"headers\":true,\"no_responders\":true}}\r\nSUB {subject} 1\r\nPING\r\n"));
        new Thread(ReadAll) { IsBackground = true, Name = "nats" }.Start();
        await _subscribed.Task.WaitAsync(cancellationToken);
    }

    /// <summary>Adds a message to the buffer, which leaves when it is full or at <see cref="Flush"/>.</summary>
    public void Publish(ReadOnlySpan<byte> subject, ReadOnlySpan<byte> replyTo, ReadOnlySpan<byte> payload)
    {
        Span<byte> length = stackalloc byte[12];
        Utf8Formatter.TryFormat(payload.Length, length, out int digits);
        lock (_writing)
        {
            _output.Write("PUB "u8);
            _output.Write(subject);
            _output.Write(" "u8);
            _output.Write(replyTo);
            _output.Write(" "u8);
            _output.Write(length[..digits]);
            _output.Write("\r\n"u8);
            _output.Write(payload);
            _output.Write("\r\n"u8);
        }
    }

    public void Flush() => Send([]);

    public void Dispose()
    {
        _socket.Dispose();
        _stream.Dispose();
    }

    private static int TakeNumber(ref ReadOnlySpan<byte> line)
    {
        int space = line.LastIndexOf((byte)' ');
        int number = int.Parse(line[(space + 1)..], provider: null);
        line = line[..space].TrimEnd((byte)' ');
        return number;
    }

    private void Send(ReadOnlySpan<byte> bytes)
    {
        lock (_writing)
        {
            _output.Write(bytes);
            _output.Flush();
        }
    }

    private void ReadAll()
    {
        try
        {
            while (true)
            {
                ReadOnlySpan<byte> line = ReadLine();
                if (line.StartsWith("MSG "u8) || line.StartsWith("HMSG "u8))
                {
                    ReadMessage(line);
                }
                else if (line.StartsWith("PING"u8))
                {
                    Send("PONG\r\n"u8);
                }
                else if (line.StartsWith("PONG"u8))
                {
                    _subscribed.TrySetResult();
                }
                else if (line.StartsWith("-ERR"u8))
                {
                    throw new IOException(Encoding.UTF8.GetString(line));
                }
            }
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException)
        {
            string reason = $"The NATS server closed the connection: {error.Message}";
            OnEnded(reason);
            if (!_subscribed.Task.IsCompleted)
            {
                _subscribed.SetException(new PeerFailedException(reason));
            }
        }
    }

    /// <summary>The line has the verb, the subject, the subscription, perhaps a reply subject, and one or two lengths.</summary>
    private void ReadMessage(ReadOnlySpan<byte> line)
    {
        int total = TakeNumber(ref line);
        int headers = line[0] == 'H' ? TakeNumber(ref line) : 0;
        ReadOnlySpan<byte> reply = line.Count((byte)' ') < 3 ? [] : line[(line.LastIndexOf((byte)' ') + 1)..];

        // Reading on may move the line.
        Span<byte> replyTo = stackalloc byte[reply.Length];
        reply.CopyTo(replyTo);
        while (_end - _start < total + 2)
        {
            ReadMore();
        }

        ReadOnlySpan<byte> message = _input.AsSpan(_start, total);
        _start += total + 2;
        OnMessage(replyTo, message[..headers], message[headers..]);
    }

    private ReadOnlySpan<byte> ReadLine()
    {
        int length;
        while ((length = _input.AsSpan(_start.._end).IndexOf("\r\n"u8)) < 0)
        {
            ReadMore();
        }

        _start += length + 2;
        return _input.AsSpan(_start - length - 2, length);
    }

    private void ReadMore()
    {
        if (_start > 0)
        {
            _input.AsSpan(_start.._end).CopyTo(_input);
            _end -= _start;
            _start = 0;
        }
        else if (_end == _input.Length)
        {
            Array.Resize(ref _input, 2 * _input.Length);
        }

        int read = _stream.Read(_input.AsSpan(_end));
        _end += read > 0 ? read : throw new EndOfStreamException();
    }
}
