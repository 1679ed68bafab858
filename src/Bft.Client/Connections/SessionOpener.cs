using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Client;

/// <summary>A witness sent what no correct one sends, or ended the call; the call is over and tried again later.</summary>
internal sealed class SessionEndedException(string message) : Exception(message);

/// <summary>Who the client is: opens the session that each duplex call begins with (challenge, hello, welcome).</summary>
internal sealed class SessionOpener(ClusterId cluster, ISigner identity)
{
    public PublicKey Client => identity.PublicKey;

    public ISigner Signer => identity;

    /// <summary>The committee in whose epoch calls are opened. Without it, they are opened in epoch 0.</summary>
    public Committee? Committee { get; init; }

    /// <summary>Is told of a verified later committee that a witness shows.</summary>
    public Action<Committee>? OnLearned { get; init; }

    /// <summary>Is told why a witness has no room for a call.</summary>
    public Action<string>? OnFull { get; init; }

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Whether a witness has accepted a call.</summary>
    public bool WasOpened { get; private set; }

    /// <summary>D9: is told which directory a witness says that it has.</summary>
    public Action<WitnessIndex, Digest>? OnDirectory { get; init; }

    /// <summary>The witness lets this key open no more calls, until others end.</summary>
    public static bool IsFull(Exception error) => error is RpcException refused && refused.Trailers.Get(StatusTrailers.OpenMax) is not null;

    /// <summary>Waits for one of the <see cref="DialPermits"/>, then starts a long-lived call and opens its session.</summary>
    /// <inheritdoc cref="OpenAsync{TRequest, TReply}(AsyncDuplexStreamingCall{TRequest, TReply}, Route, CancellationToken, TRequest)"/>
    public async Task<AsyncDuplexStreamingCall<TRequest, TReply>> OpenAsync<TRequest, TReply>(
        Func<CallOptions, AsyncDuplexStreamingCall<TRequest, TReply>> start, Route route, CancellationToken cancellationToken,
        TRequest? first = null)
        where TRequest : class, IFrame
        where TReply : class, IFrame
    {
        using Permit permit = await route.TakePermitAsync(cancellationToken).ConfigureAwait(false);
        AsyncDuplexStreamingCall<TRequest, TReply> call = start(new CallOptions(cancellationToken: cancellationToken));
        try
        {
            await OpenAsync(call, route, cancellationToken, first).ConfigureAwait(false);
            return call;
        }
        catch
        {
            call.Dispose();
            throw;
        }
    }

    /// <summary>Opens the session. A small first request can follow the hello at once, which saves a round trip.</summary>
    /// <exception cref="RpcException">The witness does not know the client, or the call failed.</exception>
    /// <exception cref="SessionEndedException">The witness keeps to no session.</exception>
    public async Task OpenAsync<TRequest, TReply>(
        AsyncDuplexStreamingCall<TRequest, TReply> call, Route route, CancellationToken cancellationToken, TRequest? first = null)
        where TRequest : class, IFrame
        where TReply : class, IFrame
    {
        using ProgressTimeout limit = new(route.Traffic, route.ConnectTimeout, cancellationToken);
        try
        {
            ChallengeFrame challenge = await ReadAsync<ChallengeFrame, TReply>(call.ResponseStream, limit.Token).ConfigureAwait(false);
            OtherClusterException.ThrowIfOther(challenge, cluster);
            ThrowIfLater(challenge);

            // Connecting took several round trips, and a distant witness needs time for one more.
            limit.Restart();
            HelloStatement hello = new(cluster, identity.PublicKey, route.Witness, route.Pin, challenge.Nonce);
            await call.RequestStream.WriteHelloAsync(new HelloFrame(identity.PublicKey, hello.Sign(identity)) { Epoch = Committee?.Epoch ?? default }, limit.Token).ConfigureAwait(false);
            if (first is not null)
            {
                await call.RequestStream.WriteEarlyAsync(first, limit.Token).ConfigureAwait(false);
            }

            await ReadAsync<WelcomeFrame, TReply>(call.ResponseStream, limit.Token).ConfigureAwait(false);
            WasOpened = true;
        }
        catch (RpcException refused) when (refused.StatusCode == StatusCode.ResourceExhausted)
        {
            OnFull?.Invoke(CallFailures.Describe(refused));
            throw;
        }
        catch (Exception) when (limit.Token.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new SessionEndedException($"Timed out after {route.ConnectTimeout.TotalSeconds} s while connecting to the witness.");
        }
    }

    /// <summary>E1: no call is opened with a witness that knows a later committee.</summary>
    private void ThrowIfLater(ChallengeFrame challenge)
    {
        if (Committee is null || challenge.Epoch.Value <= Committee.Epoch.Value)
        {
            return;
        }

        if (!Committee.TryFollow(challenge.Chain.Span, RememberedSignatures.Instance, out Committee? newest, out RejectReason reason) || newest == Committee)
        {
            throw new SessionEndedException($"The witness's chain of committees is invalid: {RejectSentence.Of(reason)}.");
        }

        OnLearned?.Invoke(newest);
        throw new SessionEndedException("The committee has changed.");
    }

    private static async Task<TFrame> ReadAsync<TFrame, TReply>(IAsyncStreamReader<TReply> replies, CancellationToken cancellationToken)
        where TFrame : class, IFrame
        where TReply : class, IFrame
    {
        if (!await replies.MoveNext(cancellationToken).ConfigureAwait(false))
        {
            throw new SessionEndedException("The witness ended the call before the session was open.");
        }

        return replies.Current as TFrame
            ?? throw new SessionEndedException(
                $"The witness sent {replies.Current.GetType().Name} instead of {typeof(TFrame).Name}.");
    }
}
