using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Dialing;
using Bft.Wire.Services;

namespace Bft.Client;

/// <summary>One way to one witness, with connections of its own: TLS to its address, or its Unix socket on this host.</summary>
internal sealed class Route : IDisposable
{
    /// <summary>Acks are small, and a hostile witness fills the window of each publisher of the process.</summary>
    public const int PublishingWindowBytes = 64 * 1024;

    private readonly WitnessEntry _entry;
    private readonly Action<ClientNotice> _notify;
    private readonly PinnedChannel _channel;

    /// <param name="entry">The witness.</param>
    /// <param name="limits">The cluster's.</param>
    /// <param name="connectTimeout">How long one attempt to connect, and to open a session, may take.</param>
    /// <param name="notify">Told what is wrong with the key that it shows.</param>
    /// <param name="socket">On this host; null: by TLS to its address.</param>
    /// <param name="windowBytes">What the witness may send ahead per call; the transport widens it for a call that reads that much in a round trip.</param>
    /// <param name="proxy">The HTTP CONNECT proxy, if any.</param>
    public Route(
        WitnessEntry entry, ClusterLimits limits, TimeSpan connectTimeout, Action<ClientNotice> notify,
        LocalSocket? socket = null, int? windowBytes = null, Uri? proxy = null)
    {
        _entry = entry;
        _notify = notify;
        ConnectTimeout = connectTimeout;
        _channel = new PinnedChannel(entry.Address, IsPinned, new ChannelSettings
        {
            ConnectTimeout = connectTimeout,
            MessageBytesMax = FrameLimits.MessageBytesMax(limits),
            WindowBytes = windowBytes ?? ReadWindow.InitialBytes,
            Proxy = proxy,
            InitialPin = entry.Pin,
            ConnectLocally = socket is null ? null : socket.ConnectAsync,
        });
        Client = new WitnessClient(_channel.Calls);
    }

    public WitnessIndex Witness => _entry.Index;

    public TimeSpan ConnectTimeout { get; }

    /// <summary>Of the TLS key that the witness showed last; zeros on its socket. One that has replaced its key keeps no connection under the old one.</summary>
    public Digest Pin => _channel.Pin;

    public WitnessClient Client { get; }

    public Traffic Traffic => _channel.Traffic;

    /// <summary>What the witness may cost all publishers on this way together, beyond what each gave it reason for.</summary>
    public Allowance Allowance { get; } = new();

    /// <inheritdoc cref="DialPermits"/>
    public Task<Permit> TakePermitAsync(CancellationToken cancellationToken) => DialPermits.TakeAsync(_entry.Address, cancellationToken);

    public void Dispose() => _channel.Dispose();

    private bool IsPinned(Digest shown)
    {
        bool isPinned = _entry.Accepts(shown);
        if (!isPinned)
        {
            _notify(new WrongPin(Witness, _entry.Pin, shown));
        }

        return isPinned;
    }
}
