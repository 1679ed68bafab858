using System.Security.Cryptography;
using Amazon.Runtime;
using Bft.Node;

namespace Bft.Cluster.Tests.Tiering;

public sealed class ReadAheadTests
{
    private const int BlockBytes = 1024;

    [Theory]
    [InlineData(1, 20)]
    [InlineData(6, 6 * 100)]
    public async Task Sequential_readers_need_few_requests_and_fetch_little_twice(int readers, int requestsMax)
    {
        await using MockStore mock = await MockStore.StartedAsync();
        using S3ObjectStore store = mock.Connect();
        byte[][] objects = [.. Enumerable.Range(0, readers).Select(_ => RandomNumberGenerator.GetBytes((100 * BlockBytes) - 7))];
        int requests = 0;
        mock.Refuse((_, _) =>
        {
            Interlocked.Increment(ref requests);
            return null;
        });
        BlockCache cache = new(store, BlockBytes);

        await Task.Factory.StartNew(ReadInTurn, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        Assert.InRange(requests, 1, requestsMax);
        Assert.InRange(store.BytesRead, 1, 1.1 * objects.Sum(bytes => bytes.Length));

        void ReadInTurn()
        {
            using StoreWaiting waiting = StoreWaiting.Allow();
            byte[] record = new byte[300];
            for (int offset = 0; offset < objects[0].Length; offset += record.Length)
            {
                foreach ((int reader, byte[] bytes) in objects.Index())
                {
                    mock.Objects[$"w0/{reader}"] = bytes;
                    int count = cache.Read($"{reader}", bytes.Length, offset, record)!.Value;
                    Assert.Equal(bytes.Skip(offset).Take(record.Length), record[..count]);
                }
            }
        }
    }

    [Fact]
    public async Task A_slow_store_is_read_only_one_block_ahead()
    {
        await using MockStore mock = await MockStore.StartedAsync();
        mock.Objects["w0/a"] = new byte[100 * BlockBytes];
        using S3ObjectStore store = new(
            TieringFile.Load(mock.WriteSettings()), new BasicAWSCredentials(mock.Key, "secret"), CancellationToken.None)
        {
            Time = new HastyTime(),
        };
        BlockCache cache = new(store, BlockBytes);

        await Task.Factory.StartNew(
            () =>
            {
                using StoreWaiting waiting = StoreWaiting.Allow();
                cache.Read("a", 100 * BlockBytes, 0, new byte[20 * BlockBytes]);
            },
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);

        Assert.InRange(store.BytesRead, 20 * BlockBytes, 21 * BlockBytes);
    }

    /// <summary>Whatever is measured with it takes at least two seconds.</summary>
    private sealed class HastyTime : TimeProvider
    {
        private long _now;

        public override long GetTimestamp() => Interlocked.Add(ref _now, 2 * TimestampFrequency);
    }
}
