using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Messaging;

/// <summary>Collects the parts of a large job when it is about to run, and those that a cursor has passed.</summary>
/// <remarks>
/// The parts are no jobs, so half of a large message holds nothing up. They lie shortly before their manifest, and are
/// searched from there backwards, in steps that double up to a limit. Each step takes a permit of its own, so that a
/// manifest whose parts are missing cannot hold up other jobs while its whole stream is searched.
/// </remarks>
internal static class LargeJobs
{
    /// <summary>A sender may begin a new stream during a transfer, but not this often.</summary>
    private const int LinksMax = 16;

    private const int ExtraBatches = 8;
    private const int DoublingsMax = 5;

    /// <summary>Returns null if retention has deleted the manifest. The message is readable until the decoder is disposed.</summary>
    /// <remarks>
    /// Before any part is stored, <paramref name="tryReserveAsync"/> is given the sender and the manifest. If it returns false,
    /// the message lacks its parts. Each reading takes a permit.
    /// </remarks>
    public static async Task<ReceivedMessage?> CollectAsync(
        MessageBus bus, MessageFetcher fetcher, MessageDecoder decoder, MessagePosition position, SemaphoreSlim permits,
        Func<PublicKey, Manifest, Task<bool>> tryReserveAsync, CancellationToken cancellationToken)
    {
        ReceivedMessage? bare = null, whole = null;
        await ReadAsync(() => fetcher.FetchAsync([position], found => bare = MessageDecoder.DecodeWhole(bus, found), cancellationToken))
            .ConfigureAwait(false);
        if (bare is { Envelope.Transfer: { } transfer } && Manifest.TryParse(bare.Payload) is { } manifest
            && await tryReserveAsync(bare.Sender, manifest).ConfigureAwait(false))
        {
            Search search = new(decoder, bare.Sender, Encoding.UTF8.GetBytes(transfer), manifest.Parts);
            await search.RunAsync(fetcher, position, ReadAsync, cancellationToken).ConfigureAwait(false);
            if (!search.IsOver)
            {
                await ReadAsync(() => fetcher.FetchParkedPartsAsync(transfer, search.OnMessage, cancellationToken)).ConfigureAwait(false);
            }
        }

        await ReadAsync(() => fetcher.FetchAsync([position], found => whole = decoder.Decode(found, out _), cancellationToken)).ConfigureAwait(false);
        return whole;

        async Task ReadAsync(Func<Task> read)
        {
            await permits.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                await read().ConfigureAwait(false);
            }
            finally
            {
                permits.Release();
            }
        }
    }

    private sealed class Search(MessageDecoder decoder, PublicKey sender, byte[] transfer, int parts)
    {
        private readonly HashSet<int> _found = []; // bound: the manifest's parts
        private (StreamId Stream, Sequence Last)? _link;
        private bool _isHopeless;

        public bool IsOver => _isHopeless || _found.Count == parts;

        public async Task RunAsync(
            MessageFetcher fetcher, MessagePosition manifest, Func<Func<Task>, Task> withPermit, CancellationToken cancellationToken)
        {
            (StreamId stream, Sequence last) = (manifest.Stream, manifest.Sequence);
            ulong step = (ulong)parts + ExtraBatches, stepMax = step << DoublingsMax;
            for (int links = 0; !IsOver && links <= LinksMax; step = Math.Min(2 * step, stepMax))
            {
                // Parts are sent almost in order, so the step after the one with the first part is the last.
                bool isLastStep = _found.Contains(0);
                Sequence first = new(last.Value - Math.Min(last.Value, step));
                bool isAtFloor = false;
                await withPermit(async () => isAtFloor =
                    (await fetcher.ReadAsync([(stream, first, last)], OnBatch, cancellationToken).ConfigureAwait(false)).ContainsKey(stream))
                    .ConfigureAwait(false);
                if (isLastStep || isAtFloor || (first.IsFirst && _link is null))
                {
                    return;
                }

                links += first.IsFirst ? 1 : 0;
                (stream, last) = first.IsFirst ? _link!.Value : (stream, first.Preceding);
                _link = null;
            }
        }

        public void OnMessage(Delivery next)
        {
            if (!IsOver && next.Publisher == sender && Envelope.TransferIn(next.Message).SequenceEqual(transfer)
                && Envelope.Read(next.Message, out Envelope envelope) is null && envelope.Part < parts && _found.Add(envelope.Part.Value))
            {
                _ = decoder.Decode(next, out SpooledMessage? spooled);
                _isHopeless = spooled is null;
            }
        }

        private bool OnBatch(DeliveredBatch batch)
        {
            if (batch.Ancestor is { Kind: AncestorKind.Link } link)
            {
                _link = (new StreamHeader(batch.Header.Cluster, batch.Header.Publisher, batch.Header.Topic, link.Incarnation).Id, link.Sequence);
            }

            for (int index = 0; index < batch.Count && !IsOver; index++)
            {
                OnMessage(batch[index]);
            }

            return !IsOver;
        }
    }
}
