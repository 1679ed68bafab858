using System.Buffers;
using System.CommandLine;
using System.IO.Pipelines;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>Calls AMQP methods at a gateway, one at a time. It connects at the first call, and again if a refusal closes the connection.</summary>
/// <remarks>RabbitMQ's library for .NET cannot declare an internal exchange, so this uses the gateway's codec.</remarks>
internal sealed class AmqpCaller(Session session, string vhost) : IAsyncDisposable
{
    private const string UrlVariable = "BFT_AMQP_URL";
    private static readonly TimeSpan UsualTimeout = TimeSpan.FromSeconds(30);

    private readonly Uri _url = UrlOf(session);
    private Stream? _stream;
    private PipeReader? _input;
    private bool _isChannelClosed;

    public static Option<string?> Url { get; } = new("--url")
    {
        Description = $"The gateway, as amqp://USER:PASSWORD@HOST:PORT/VHOST or with amqps. Default: {UrlVariable}, or amqp://localhost.",
        HelpName = "URL",
    };

    public static Option<TimeSpan?> Timeout { get; } = Options.Timeout("How long to wait for each answer. Default: 30s.");

    /// <summary>Whether the last refusal was of the virtual host, so that no call can succeed.</summary>
    public bool IsShutOut { get; private set; }

    /// <summary>What the gateway has said that it can do. It is empty before the first call.</summary>
    public FieldTable Capabilities { get; private set; }

    public static string VhostOf(Session session) =>
        UrlOf(session).AbsolutePath is { Length: > 1 } path ? Uri.UnescapeDataString(path[1..]) : "/";

    /// <summary>Begins a method of the class exchange or queue with its first name.</summary>
    public static FieldWriter Begin(Method method, string name) => FieldWriter.Of(method).U16(0).ShortText(WireText.FromUnicode(name));

    /// <summary>Returns the arguments of the answer.</summary>
    /// <exception cref="AmqpException">The gateway has refused.</exception>
    /// <exception cref="CommandException">The gateway cannot be reached, or has not answered in time.</exception>
    public async Task<FieldReader> CallAsync(ReadOnlyMemory<byte> method)
    {
        using CancellationTokenSource limit = session.Time.StartTimeout(session.Get(Timeout) ?? UsualTimeout, session.Interrupted);
        try
        {
            await (_stream is null ? ConnectAsync(limit.Token) : Task.CompletedTask);
            if (_isChannelClosed)
            {
                await SendAsync(1, FieldWriter.Of(Method.ChannelCloseOk).Written, limit.Token);
                await OpenChannelAsync(limit.Token);
            }

            await SendAsync(1, method, limit.Token);
            return await ReadAsync(limit.Token);
        }
        catch (AmqpException) when (!_isChannelClosed)
        {
            await DisposeAsync();
            throw;
        }
        catch (Exception error) when (error is IOException or SocketException or AuthenticationException)
        {
            string reason = error.Message.TrimEnd('.');
            string advice = error is AuthenticationException ? " SSL_CERT_FILE can name your own certificate authority." : "";
            throw new CommandException(ExitCode.Unreachable, $"the gateway at {Address} cannot be reached. {reason}.{advice}");
        }
        catch (OperationCanceledException) when (!session.Interrupted.IsCancellationRequested)
        {
            throw new CommandException(ExitCode.Timeout, $"the gateway at {Address} has not answered in time. It may lack a quorum.");
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_stream is not null)
        {
            // Without this, the gateway would log a broken connection.
            using CancellationTokenSource limit = session.Time.StartTimeout(TimeSpan.FromSeconds(1));
            await CloseAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _stream.DisposeAsync();
            _stream = null;
        }
    }

    private bool HasTls => _url.Scheme == "amqps";

    private int Port => _url.Port >= 0 ? _url.Port : HasTls ? 5671 : 5672;

    private string Address => FormattableString.Invariant($"{_url.Host}:{Port}");

    /// <summary>The error does not repeat the URL, which may hold a password.</summary>
    /// <remarks>With an @ behind the host, parts of a password would be taken for the port and the virtual host, and shown.</remarks>
    private static Uri UrlOf(Session session) =>
        Uri.TryCreate(session.Get(Url) ?? Environment.GetEnvironmentVariable(UrlVariable) ?? "amqp://localhost",
            UriKind.Absolute, out Uri? url)
        && url is { Scheme: "amqp" or "amqps", Host.Length: > 0 }
        && !(url.PathAndQuery + url.Fragment).Contains('@', StringComparison.Ordinal)
        && Encoding.UTF8.GetByteCount(Uri.UnescapeDataString(url.AbsolutePath)) <= WireText.ShortLengthMax
            ? url
            : throw new CommandException(ExitCode.Usage, "the URL must look like amqp://USER:PASSWORD@HOST:PORT/VHOST. "
                + "Within its parts, write @ as %40, / as %2F, ? as %3F and # as %23.");

    private async Task ConnectAsync(CancellationToken cancellationToken)
    {
        _stream = await DialAsync(cancellationToken);
        if (HasTls)
        {
            SslStream tls = new(_stream);
            _stream = tls;
            await tls.AuthenticateAsClientAsync(new SslClientAuthenticationOptions { TargetHost = _url.IdnHost }, cancellationToken);
        }

        _input = PipeReader.Create(_stream);
        IsShutOut = true;
        string[] login = _url.UserInfo is "" ? ["guest", "guest"] : [.. _url.UserInfo.Split(':', 2).Select(Uri.UnescapeDataString), ""];
        FieldTable capabilities = FieldTable.Of(("authentication_failure_close", FieldValue.Of(true)));
        await _stream.WriteAsync(Frame.ProtocolHeader.ToArray(), cancellationToken);
        Capabilities = CapabilitiesIn(await ReadAsync(cancellationToken));
        await SendAsync(
            0,
            FieldWriter.Of(Method.ConnectionStartOk).LongBytes(FieldTable.Of(("capabilities", FieldValue.Of(capabilities))).Bytes.Span)
                .ShortText("PLAIN").LongBytes(Encoding.UTF8.GetBytes($"\0{login[0]}\0{login[1]}")).ShortText("en_US").Written,
            cancellationToken);
        await AwaitLoginAsync(cancellationToken);
        await SendAsync(0, FieldWriter.Of(Method.ConnectionTuneOk).U16(1).U32(Frame.BytesMax).U16(0).Written, cancellationToken);
        await SendAsync(0, FieldWriter.Of(Method.ConnectionOpen).ShortText(WireText.FromUnicode(vhost)).U16(0).Written, cancellationToken);
        await ReadAsync(cancellationToken);
        await OpenChannelAsync(cancellationToken);
        IsShutOut = false;
    }

    private static FieldTable CapabilitiesIn(FieldReader start)
    {
        _ = start.U16(); // The protocol's version.
        return new FieldTable((start.Table()["capabilities"]?.Table ?? default).Bytes.ToArray());
    }

    private async Task OpenChannelAsync(CancellationToken cancellationToken)
    {
        _isChannelClosed = false;
        await SendAsync(1, FieldWriter.Of(Method.ChannelOpen).U8(0).Written, cancellationToken);
        await ReadAsync(cancellationToken);
    }

    private async Task AwaitLoginAsync(CancellationToken cancellationToken)
    {
        try
        {
            await ReadAsync(cancellationToken);
        }
        catch (AmqpException)
        {
            throw new CommandException(ExitCode.Invalid, $"the gateway at {Address} has refused the user or the password of the URL.");
        }
    }

    private async Task<Stream> DialAsync(CancellationToken cancellationToken)
    {
        Socket? socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(_url.IdnHost, Port, cancellationToken);
            NetworkStream stream = new(socket, ownsSocket: true);
            socket = null;
            return stream;
        }
        finally
        {
            socket?.Dispose();
        }
    }

    private async Task CloseAsync(CancellationToken cancellationToken)
    {
        await SendAsync(0, FieldWriter.Of(Method.ConnectionClose).U16(200).ShortText("").U32(0).Written, cancellationToken);
        await ReadAsync(cancellationToken);
    }

    private async Task SendAsync(int channel, ReadOnlyMemory<byte> method, CancellationToken cancellationToken) =>
        await _stream!.WriteAsync(
            new FieldWriter().U8((byte)FrameType.Method).U16(channel).LongBytes(method.Span).U8(Frame.End).Written, cancellationToken);

    private async Task<FieldReader> ReadAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            ReadResult read = await _input!.ReadAsync(cancellationToken);
            ReadOnlySequence<byte> rest = read.Buffer;
            Frame? frame = FrameIn(ref rest);
            _input.AdvanceTo(rest.Start, frame is null ? rest.End : rest.Start);
            if (frame is { Type: FrameType.Method, Payload: var payload })
            {
                FieldReader fields = new(payload);
                Method method = (Method)fields.U32();
                _isChannelClosed = method == Method.ChannelClose;
                return method is Method.ConnectionClose or Method.ChannelClose ? throw RefusalOf(fields) : fields;
            }

            if (frame is null && read.IsCompleted)
            {
                throw new IOException("It has closed the connection. Check whether it needs amqps.");
            }
        }
    }

    private static Frame? FrameIn(ref ReadOnlySequence<byte> input)
    {
        try
        {
            return Frame.TryRead(ref input, Frame.BytesMax);
        }
        catch (AmqpException error)
        {
            throw new IOException("It does not speak AMQP 0-9-1 on this port, or needs amqps.", error);
        }
    }

    /// <summary>A gateway that stops or is displaced says so with a code, but has refused nothing.</summary>
    private static Exception RefusalOf(FieldReader close)
    {
        (ReplyCode code, string text) = ((ReplyCode)close.U16(), WireText.ToUnicode(close.ShortText()));
        return code == ReplyCode.ConnectionForced ? new IOException($"{text}.") : new AmqpException(code, text);
    }
}
