using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Bft.Node;

/// <summary>Opens sessions: challenge, hello, welcome.</summary>
internal sealed class Sessions(NodeIdentity identity, EdgeLimits limits, ConnectionLimiter limiter)
{
    /// <summary>Enough for an admin's command, or for a client that publishes and reads.</summary>
    private const int ReservedCallsMin = 8;

    private readonly SharedLimit _calls =
        new(limiter.Parties, limits.SharedCallsMax, $"{limits.SharedCallsMax} open calls", ReservedCallsMin);
    private readonly ConcurrentDictionary<PublicKey, int> _open = new(); // bound: the open calls
    private int _allOpen;

    /// <param name="requests">Of a call that has just begun.</param>
    /// <param name="replies">Of the same call.</param>
    /// <param name="isForPeers">Only witnesses may call.</param>
    /// <param name="context">Identifies the connection, which counts as authenticated while the session lasts.</param>
    /// <param name="cancellationToken">The call is over.</param>
    /// <param name="isForAnyEpoch">The call only reports on this witness, so the caller may be in another epoch.</param>
    /// <exception cref="RpcException">The caller did not prove who it is, or is nobody.</exception>
    public async Task<AuthenticatedCaller> OpenAsync<TRequest, TReply>(
        IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TReply> replies, bool isForPeers, ServerCallContext context, CancellationToken cancellationToken,
        bool isForAnyEpoch = false)
        where TRequest : class, IFrame
        where TReply : class, IFrame
    {
        BodyReader call = context.GetHttpContext().Features.GetRequiredFeature<BodyReader>();
        ConnectionState state = call.ConnectionState;
        Digest nonce = new(RandomNumberGenerator.GetBytes(Digest.Length));
        ClusterFile settings = identity.WithoutDirectory();
        Committee committee = settings.Committee;
        ChallengeFrame challenge = new(nonce) { Cluster = committee.Cluster, Epoch = committee.Epoch, Chain = committee.Chain };
        await replies.WriteAsync((TReply)(object)challenge, cancellationToken);
        long challenged = limiter.Time.GetTimestamp();
        HelloFrame hello = await HelloAsync(requests, call, cancellationToken);
        TimeSpan roundTrip = limiter.Time.GetElapsedTime(challenged);
        if (isForPeers && hello.Epoch.Value > committee.Epoch.Value)
        {
            // E1: the caller's key may be one that only the change names.
            Learn(hello, committee, call);
            throw OtherEpoch(committee);
        }

        // D6: a caller must not keep its rights by delaying its hello.
        ClusterFile cluster = settings.With(identity.Cluster.Directory);

        // A leaver may have been removed for a stolen key, so it may hand its data over but read nothing.
        (WitnessIndex Index, WitnessStanding Standing)? witness = cluster.WitnessOf(hello.Client);
        WitnessIndex? peer = witness?.Standing != WitnessStanding.Leaver || isForPeers || isForAnyEpoch ? witness?.Index : null;
        if (peer is null && (isForPeers || cluster.ClientOf(hello.Client) is null))
        {
            // A removed client that is still running must not get the other clients on its host banned.
            if (isForPeers || cluster.NameOf(hello.Client) is null)
            {
                limiter.Offend(call, Offence.UnknownKey, "tried to authenticate with unknown keys");
            }

            throw Refused(StatusCode.PermissionDenied, isForPeers
                ? "Only witnesses of this cluster may use this method."
                : CallRights.WhyUnknown(cluster, hello.Client));
        }

        call.IsAskingForPlace = true;
        ThrowIfBanned(limiter, hello.Client);

        HelloStatement statement = new(identity.Committee.Cluster, hello.Client, identity.Index, state.Pin, nonce);
        if (!statement.IsSigned(hello.Signature, Ed25519.Instance))
        {
            // Not against the key that it names: anybody can name one.
            limiter.Offend(call, Offence.Hostile, "tried to authenticate with invalid signatures");
            throw Refused(StatusCode.Unauthenticated,
                "The hello's signature is invalid. It must cover this cluster, this witness, its TLS key and this call's "
                + $"challenge. This witness has the cluster id {identity.Committee.Cluster}.");
        }

        if (!isForAnyEpoch && hello.Epoch != committee.Epoch)
        {
            // A caller that can follow has just read the chain, so one that stays behind is too old.
            throw hello.Epoch.Value > committee.Epoch.Value ? OtherEpoch(committee) : Refused(StatusCode.PermissionDenied,
                $"The cluster's committee has changed (epoch {committee.Epoch.Value}), and this program is too old to follow. Upgrade it.");
        }

        if (!isForAnyEpoch && cluster.Rules.WaitedFor(hello.Client) is { } organisation)
        {
            // B8: this is no refusal, so a running client goes on by itself after the confirmation.
            throw Refused(StatusCode.Unavailable, RightAdvice.WaitOf(organisation));
        }

        call.Caller = hello.Client;
        SharedLimit.Share? calls = Admit(call, hello.Client, isPeer: peer is not null);
        call.IsAskingForPlace = false;
        call.Window.RoundTrip = roundTrip;
        await replies.WriteAsync((TReply)(object)WelcomeFrame.Instance, cancellationToken);
        return new AuthenticatedCaller(hello.Client, peer, limiter) { Cluster = settings, Calls = calls };
    }

    /// <exception cref="RpcException">The key is banned. For how long is there to be read by a program too. Unit: ms.</exception>
    public static void ThrowIfBanned(ConnectionLimiter limiter, PublicKey client)
    {
        if (limiter.Identities.Remaining(client, limiter.Time.MonotonicMs) is { Ticks: > 0 } wait)
        {
            throw new RpcException(
                new Status(StatusCode.ResourceExhausted,
                    $"This key is banned for another {Math.Ceiling(wait.TotalSeconds):0} s because of protocol "
                    + "violations."),
                new Metadata { { StatusTrailers.RetryAfter, ((long)wait.TotalMilliseconds).ToString(CultureInfo.InvariantCulture) } });
        }
    }

    private static RpcException Refused(StatusCode code, string detail) => new(new Status(code, detail));

    private static RpcException OtherEpoch(Committee own) => new(
        new Status(StatusCode.Unavailable, $"This witness is still in epoch {own.Epoch.Value}. Open the call again."),
        new Metadata { { StatusTrailers.OtherEpoch, own.Epoch.Value.ToString(CultureInfo.InvariantCulture) } });

    private static RpcException TooMany(int most, string what) => Full(
        most,
        $"This key has reached its limit of {most} open {what}. Close publishers or subscriptions, use another key, "
        + "or raise perKeyMax under edge in each witness's cluster.yaml.");

    private static RpcException Full(int most, string detail) => new(
        new Status(StatusCode.ResourceExhausted, detail),
        new Metadata { { StatusTrailers.OpenMax, most.ToString(CultureInfo.InvariantCulture) } });

    /// <summary>Counts a call for its key, its party and its connection until it is over.</summary>
    private SharedLimit.Share? Admit(BodyReader call, PublicKey client, bool isPeer)
    {
        int own = _open.AddOrUpdate(client, 1, static (_, count) => count + 1);
        bool isCrowded = Interlocked.Increment(ref _allOpen) > limits.CallsMax / 2;
        if (own > limits.SessionsPerIdentityMax || (isCrowded && own > limits.SessionsAssured))
        {
            Close(client);
            throw TooMany(Math.Min(own - 1, limits.SessionsPerIdentityMax), "calls");
        }

        SharedLimit.Share? share = isPeer ? null : _calls.ShareOf(client);
        if (share?.TryTake(1) == false)
        {
            Close(client);
            throw Full(limits.SharedCallsMax, $"{share.Refusal} Close publishers or subscriptions, or raise connectionsMax "
                + "under edge in each witness's cluster.yaml, or its memory.");
        }

        if (!limiter.TryAdmit(call.ConnectionState, client, out bool isKeyFull, isPeer))
        {
            share?.Add(-1);
            Close(client);
            throw isKeyFull
                ? TooMany(limits.ConnectionsPerIdentityMax, "connections")
                : Refused(StatusCode.ResourceExhausted,
                    $"The witness has reached its limit of {limits.ConnectionsMax} client connections. Raise "
                    + "connectionsMax under edge in its cluster.yaml, or the host's limits if its log says that they are too low.");
        }

        call.OnOver = () =>
        {
            limiter.OnSessionEnded(call.ConnectionState);
            share?.Add(-1);
            Close(client);
        };
        return share;
    }

    private void Learn(HelloFrame hello, Committee known, BodyReader call)
    {
        if (known.TryFollow(hello.NextChange.Span, Ed25519.Instance, out Committee? newest, out _) && newest != known)
        {
            identity.OnLearned(newest);
        }
        else
        {
            limiter.Offend(call, Offence.Hostile, "sent invalid changes of committee");
        }
    }

    private void Close(PublicKey client)
    {
        Interlocked.Decrement(ref _allOpen);
        _open.AddOrUpdate(client, 0, static (_, count) => count - 1);
        _open.TryRemove(KeyValuePair.Create(client, 0));
    }

    private async Task<HelloFrame> HelloAsync<TRequest>(IAsyncStreamReader<TRequest> requests, BodyReader call, CancellationToken cancellationToken)
        where TRequest : class, IFrame
    {
        using ProgressTimeout timeout = call.ConnectionState.NewHelloTimeout(cancellationToken);
        try
        {
            IFrame? first = await requests.MoveNext(timeout.Token) ? requests.Current : null;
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

            // A short command often ends while its call to the slowest witness is opening, which is not worth a line in the log.
            throw timeout.Token.IsCancellationRequested
                ? Refused(StatusCode.Unauthenticated, $"Timed out after {limits.HelloTimeout.TotalSeconds:0} s waiting for the hello.")
                : Refused(StatusCode.Cancelled, "The caller hung up before its hello.");
        }
    }
}
