using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Bft.Node;

/// <summary>Who is at the other end of a call, proven for this call alone.</summary>
internal sealed class Session(PublicKey client, WitnessIndex? peer, ConnectionLimiter limiter)
{
    public PublicKey Client { get; } = client;

    /// <summary>The client is this witness; null for others.</summary>
    public WitnessIndex? Peer { get; } = peer;

    /// <summary>Counts an offence against the key, whoever else has a session on the same connection.</summary>
    /// <exception cref="RpcException">That was one too many: the call ends.</exception>
    public void Offend(double weight, string why)
    {
        limiter.Offend(Client, weight, why);
        Sessions.ThrowIfHeldOff(limiter, Client);
    }
}

/// <summary>Opens sessions: challenge, hello, welcome.</summary>
internal sealed class Sessions(NodeIdentity identity, EdgeLimits limits, ConnectionLimiter limiter)
{
    private readonly ConcurrentDictionary<PublicKey, int> _open = new(); // bound: keys that cluster.yaml names

    /// <param name="requests">Of a call that has just begun.</param>
    /// <param name="replies">Of the same call.</param>
    /// <param name="isForPeers">Only witnesses may call.</param>
    /// <param name="context">Identifies the connection, which counts as authenticated while the session lasts.</param>
    /// <param name="cancellationToken">The call is over.</param>
    /// <exception cref="RpcException">The caller did not prove who it is, or is nobody.</exception>
    public async Task<Session> OpenAsync<TRequest, TReply>(
        IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TReply> replies, bool isForPeers, ServerCallContext context, CancellationToken cancellationToken)
        where TRequest : class, IFrame
        where TReply : class, IFrame
    {
        BodyReader call = context.GetHttpContext().Features.GetRequiredFeature<BodyReader>();
        ConnectionState state = call.ConnectionState;
        Digest nonce = new(RandomNumberGenerator.GetBytes(Digest.Length));
        await replies.WriteAsync((TReply)(object)new ChallengeFrame(nonce) { Cluster = identity.Committee.Cluster }, cancellationToken);
        long challenged = Stopwatch.GetTimestamp();
        HelloFrame hello = await HelloAsync(requests, call, cancellationToken);
        TimeSpan roundTrip = Stopwatch.GetElapsedTime(challenged);
        WitnessIndex? peer = identity.Committee.IndexOf(hello.Client);
        if (peer is null && (isForPeers || identity.Cluster.ClientOf(hello.Client) is null))
        {
            limiter.Offend(call, Offence.UnknownKey, "tried to authenticate with unknown keys");
            throw Refused(StatusCode.PermissionDenied, isForPeers
                ? "Only witnesses of this cluster may use this method."
                : $"The key {hello.Client} is not listed under clients in this witness's cluster.yaml.");
        }

        call.IsAskingForPlace = true;
        ThrowIfHeldOff(limiter, hello.Client);

        HelloStatement statement = new(identity.Committee.Cluster, hello.Client, identity.Index, state.Pin, nonce);
        if (!statement.IsSigned(hello.Signature, Ed25519.Instance))
        {
            // Not against the key that it names: anybody can name one.
            limiter.Offend(call, Offence.Hostile, "tried to authenticate with invalid signatures");
            throw Refused(StatusCode.Unauthenticated,
                "The hello's signature is invalid. It must cover this cluster, this witness, its TLS key and this call's "
                + $"challenge. This witness has the cluster id {identity.Committee.Cluster}.");
        }

        call.Caller = hello.Client;
        if (_open.AddOrUpdate(hello.Client, 1, static (_, count) => count + 1) > limits.SessionsPerIdentityMax)
        {
            Close(hello.Client);
            throw TooMany(limits.SessionsPerIdentityMax, "calls");
        }

        if (!limiter.TryAdmit(state, hello.Client, out bool isKeyFull, peer is not null))
        {
            Close(hello.Client);
            throw isKeyFull
                ? TooMany(limits.ConnectionsPerIdentityMax, "connections")
                : Refused(StatusCode.ResourceExhausted,
                    $"The witness has reached its limit of {limits.ConnectionsMax} client connections. Raise "
                    + "connectionsMax under edge in its cluster.yaml, or the host's limits if its log says that they are too low.");
        }

        call.IsAskingForPlace = false;
        call.Window.RoundTrip = roundTrip;
        call.OnOver = () =>
        {
            limiter.OnSessionEnded(state);
            Close(hello.Client);
        };
        await replies.WriteAsync((TReply)(object)WelcomeFrame.Instance, cancellationToken);
        return new Session(hello.Client, peer, limiter);
    }

    /// <exception cref="RpcException">The key is banned. For how long is there to be read by a program too. Unit: ms.</exception>
    public static void ThrowIfHeldOff(ConnectionLimiter limiter, PublicKey client)
    {
        if (limiter.Identities.Remaining(client, Environment.TickCount64) is { Ticks: > 0 } wait)
        {
            throw new RpcException(
                new Status(StatusCode.ResourceExhausted,
                    $"This key is banned for another {Math.Ceiling(wait.TotalSeconds):0} s because of protocol "
                    + "violations."),
                new Metadata { { StatusTrailers.RetryAfter, ((long)wait.TotalMilliseconds).ToString(CultureInfo.InvariantCulture) } });
        }
    }

    private static RpcException Refused(StatusCode code, string detail) => new(new Status(code, detail));

    private static RpcException TooMany(int most, string what) => new(
        new Status(
            StatusCode.ResourceExhausted,
            $"This key has reached its limit of {most} open {what}. Close publishers or subscriptions, use another key, "
            + "or raise perKeyMax under edge in each witness's cluster.yaml."),
        new Metadata { { StatusTrailers.OpenMax, most.ToString(CultureInfo.InvariantCulture) } });

    private void Close(PublicKey client) => _open.AddOrUpdate(client, 0, static (_, count) => count - 1);

    private async Task<HelloFrame> HelloAsync<TRequest>(IAsyncStreamReader<TRequest> requests, BodyReader call, CancellationToken cancellationToken)
        where TRequest : class, IFrame
    {
        using CancellationTokenSource patience = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        patience.CancelAfter(limits.HelloTimeout);
        try
        {
            IFrame? first = await requests.MoveNext(patience.Token) ? requests.Current : null;
            if (first is HelloFrame hello)
            {
                return hello;
            }

            limiter.Offend(call, Offence.Unfinished, "opened calls without authenticating");
            throw Refused(StatusCode.Unauthenticated, (first as MalformedFrame)?.Sentence
                ?? "The first message of a call must be a hello.");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            limiter.Offend(call, Offence.Unfinished, "opened calls without authenticating");
            throw Refused(StatusCode.Unauthenticated, patience.IsCancellationRequested
                ? $"Timed out after {limits.HelloTimeout.TotalSeconds:0} s waiting for the hello."
                : "The caller hung up before its hello. A caller with another cluster id does that.");
        }
    }
}
