using System.Diagnostics.CodeAnalysis;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Answers to fetches, from the store.</summary>
/// <param name="cluster">Its policies.</param>
/// <param name="store">What is stored.</param>
/// <param name="client">Who asks.</param>
/// <param name="peer">Who that is among the witnesses, which read everything; null for others.</param>
internal sealed class FetchAnswers(ClusterFile cluster, BatchStore store, PublicKey client, WitnessIndex? peer)
{
    /// <inheritdoc cref="PublishValidator.Present"/>
    public Func<ClusterFile>? Present { get; init; }

    /// <inheritdoc cref="WitnessDriver.MayServe"/>
    public Predicate<Topic> MayServe { get; init; } = static _ => true;

    /// <summary>D11: tells whether the answer would be empty only because the witness is checking its directory.</summary>
    public bool MustWait(FetchFrame fetch) => store.TryFind(fetch.Stream, out StreamLog? log) && log.Tip is not null && MustWait(log);

    /// <summary>The answer, made as it is enumerated. False when the client may not read the stream's topic.</summary>
    public bool TryAnswer(FetchFrame fetch, [NotNullWhen(true)] out IEnumerable<Served<IFetchReply>>? frames)
    {
        frames = null;
        if (peer is not null && fetch.Batch is { } digest)
        {
            frames = Answer(fetch, digest);
        }
        else if (!store.TryFind(fetch.Stream, out StreamLog? log) || log.Tip is null)
        {
            frames = [new Served<IFetchReply>(new FetchedFrame(fetch.Stream, null, IsUnknownStream: true))];
        }
        else if (MustWait(log))
        {
            frames = [new Served<IFetchReply>(new FetchedFrame(fetch.Stream, null))];
        }
        else if (MayRead(log) && (peer is not null || !fetch.WithBodies || !CopyGuard.AppliesTo(log.Header.Topic)))
        {
            // M3: a client gets the bodies of copies only through a subscription, which judges them.
            frames = Answer(fetch, log).TakeWhile(_ => MayRead(log));
        }

        return frames is not null;
    }

    /// <summary>W6: one batch, certified or not. E6: its original alone, if the body is gone and the caller can do without it.</summary>
    private IEnumerable<Served<IFetchReply>> Answer(FetchFrame fetch, Digest digest)
    {
        StoredRead<BatchFrame?> read = store.TryFind(fetch.Stream, out StreamLog? log)
            ? new StoredRead<BatchFrame?>(log, () =>
                fetch.WithBodies ? StoredFrames.Batch(log, fetch.From, digest) : StoredFrames.BatchOrOriginal(log, fetch.From, digest))
            : default;
        if (read.Pending is { } pending)
        {
            yield return new Served<IFetchReply> { Pending = pending };
        }

        BatchFrame? batch = read.Result
            ?? (!fetch.WithBodies && store.FindReserved(new BatchRef(fetch.Stream, fetch.From, digest)) is { } reserved
                ? StoredFrames.Original(SignedStatement.From(reserved))
                : null);
        if (batch is not null)
        {
            yield return new Served<IFetchReply>(batch, IsLast: false);
        }

        yield return new Served<IFetchReply>(new FetchedFrame(fetch.Stream, batch is null ? null : fetch.From, IsUnknownStream: log is null));
    }

    private static IEnumerable<Served<IFetchReply>> Answer(FetchFrame fetch, StreamLog log)
    {
        Sequence? highest = null;
        Sequence next = fetch.From;
        for (; next <= fetch.To && next == NextKept(log, fetch, next) && log.RangeFrom(next) is { } range; next = range.To.Following)
        {
            foreach (Served<IFetchReply> served in Served<IFetchReply>.Range(log, range, fetch.WithBodies ? fetch.To : null))
            {
                yield return served;
            }

            highest = range.To < fetch.To ? range.To : fetch.To;
        }

        // B4: the caller may not have taken all that came before a hole, and must not give that up. It asks again from there.
        if (NextKept(log, fetch, next) is var lowest && next < lowest && (next == fetch.From || next < log.Floor))
        {
            // S2: asking below the floor is an error that names it. Without bodies it is asked for what is left below: there the floor is the first statement's.
            yield return new Served<IFetchReply>(StoredFrames.Floor(log, lowest));

            // S3: a peer that acked there has the bodies, and may lack nothing but the proof: without it neither the floor nor the slot would ever be its own.
            for (; fetch.WithBodies && next <= fetch.To && next < lowest && log.RangeFrom(next) is { } range; next = range.To.Following)
            {
                foreach (Served<IFetchReply> served in Served<IFetchReply>.Range(log, range, bodiesTo: null))
                {
                    yield return served;
                }
            }
        }

        yield return new Served<IFetchReply>(new FetchedFrame(fetch.Stream, highest));
    }

    private bool MustWait(StreamLog log) => peer is null && !MayServe(log.Header.Topic);

    private bool MayRead(StreamLog log) => peer is not null || (Present?.Invoke() ?? cluster).MayRead(log.Header.Topic, client);

    private static Sequence NextKept(StreamLog log, FetchFrame fetch, Sequence from) =>
        fetch.WithBodies ? log.NextBody(from) : log.NextStatement(from);
}
