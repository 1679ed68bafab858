using System.IO.Pipelines;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Bft.Crypto;

namespace Bft.Wire.Dialing;

/// <summary>Runs both sides of a TLS handshake in memory, so that a server whose TLS cannot work never says ready.</summary>
internal static class TrialHandshake
{
    /// <summary>Throws what the failing side threw.</summary>
    public static void Run(SslServerAuthenticationOptions server, Digest pin) =>
        Task.Run(() => RunAsync(server, pin)).GetAwaiter().GetResult();

    private static async Task RunAsync(SslServerAuthenticationOptions serverOptions, Digest pin)
    {
        SslClientAuthenticationOptions clientOptions = new()
        {
            TargetHost = "witness",
            EnabledSslProtocols = serverOptions.EnabledSslProtocols,
            ApplicationProtocols = serverOptions.ApplicationProtocols,
            CertificateChainPolicy = PinnedChannel.OfflineChainPolicy(),
            RemoteCertificateValidationCallback = (_, shown, _, _) =>
                shown is X509Certificate2 certificate && PinnedChannel.PinOf(certificate) == pin,
        };
        (Pipe up, Pipe down) = (new(), new());
        using SslStream server = new(new PipeEnd(up.Reader.AsStream(), down.Writer.AsStream()));
        using SslStream client = new(new PipeEnd(down.Reader.AsStream(), up.Writer.AsStream()));
        Task[] sides = [server.AuthenticateAsServerAsync(serverOptions), client.AuthenticateAsClientAsync(clientOptions)];

        // When one side fails, the other may wait for ever.
        await Task.WhenAny(sides).Unwrap().ConfigureAwait(false);
        await Task.WhenAll(sides).ConfigureAwait(false);
    }

    private sealed class PipeEnd(Stream input, Stream output) : SequentialStream
    {
        public override bool CanRead => true;

        public override bool CanWrite => true;

        public override int Read(byte[] buffer, int offset, int count) => input.Read(buffer, offset, count);

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            input.ReadAsync(buffer, cancellationToken);

        public override void Write(byte[] buffer, int offset, int count) => output.Write(buffer, offset, count);

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
            output.WriteAsync(buffer, cancellationToken);

        public override void Flush() => output.Flush();
    }
}
