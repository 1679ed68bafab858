using System.Security.Cryptography;
using Bft.Node;
using Bft.Storage;

namespace Bft.Sim;

/// <summary>One witness's bucket. It outlives the witness's processes and disks, and answers at once.</summary>
/// <remarks>
/// It goes down for a while, refuses requests, loses answers, applies an upload late, stores other bytes than it was
/// sent, loses objects that still have a local copy, and lists in short pages that lag behind.
/// </remarks>
internal sealed class SimulatedObjectStore(SimulatedCluster cluster, WitnessParty witness) : IObjectStore
{
    private const long Millisecond = 1_000_000;
    private const int PageSize = 3;

    private readonly SortedDictionary<string, Stored> _objects = new(StringComparer.Ordinal);
    private long _downUntil;

    public string Location => "the simulated store";

    public IReadOnlyCollection<string> Keys => _objects.Keys;

    /// <summary>The objects that a fault damaged when the witness had no other copy.</summary>
    public HashSet<string> Rotten { get; } = [];

    private bool MayFail => !cluster.IsHealed && !cluster.IsChecking;

    /// <summary>Tells whether the object has the bytes that the witness's disk had when it was sent.</summary>
    public bool IsIntact(string key) => _objects.TryGetValue(key, out Stored? stored) && stored.Bytes.SequenceEqual(stored.Original);

    /// <summary>Deletes an object, or flips a bit in it.</summary>
    public void Rot(string key, long offset, ref Lot lot)
    {
        Rotten.Add(key);
        if (_objects.Remove(key, out Stored? stored) && lot.Below(2) == 0)
        {
            _objects[key] = stored with { Bytes = Flipped(stored.Bytes, offset) };
        }
    }

    public Task PutAsync(string key, Stream content, byte[] md5) => Call(fault =>
    {
        byte[] bytes = new byte[content.Length];
        content.ReadExactly(bytes);
        string name = key[(key.IndexOf('/', StringComparison.Ordinal) + 1)..];
        bool isSegment = SegmentName.TryParse(name, out _);
        Stored stored = new(bytes, isSegment ? witness.Disk[name] : bytes);
        if (fault == StoreFault.Late)
        {
            cluster.Simulation.After(500 * Millisecond, () => _objects.TryAdd(key, stored));
            throw new ObjectStoreException("The upload timed out.");
        }

        _objects[key] = fault == StoreFault.Wrong && isSegment ? stored with { Bytes = Flipped(bytes, bytes.Length / 2) } : stored;
        return true;
    });

    public Task<StoredObject?> FindAsync(string key) => Call(fault =>
    {
        if (fault == StoreFault.Wrong && witness.Disk.List().Any(name => key.EndsWith(name, StringComparison.Ordinal)))
        {
            _objects.Remove(key);
        }

        return _objects.TryGetValue(key, out Stored? stored) ? stored.Describe(key) : null;
    });

    public Task<int?> ReadAsync(string key, long offset, Memory<byte> destination) => Call<int?>(_ =>
    {
        if (!_objects.TryGetValue(key, out Stored? stored))
        {
            return null;
        }

        ReadOnlySpan<byte> rest = stored.Bytes.AsSpan((int)Math.Min(offset, stored.Bytes.Length));
        int count = Math.Min(rest.Length, destination.Length);
        rest[..count].CopyTo(destination.Span);
        return count;
    });

    public Task DeleteAsync(string key) => Call(_ => _objects.Remove(key));

    public Task<(IReadOnlyList<StoredObject> Objects, string? Next)> ListAsync(string prefix, string? token) =>
        Call<(IReadOnlyList<StoredObject>, string?)>(fault =>
        {
            StoredObject[] page =
            [
                .. _objects.Where(each => each.Key.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(each.Key, token) > 0)
                    .Take(PageSize).Select(each => each.Value.Describe(each.Key)),
            ];
            return (fault is StoreFault.Late or StoreFault.Wrong ? [] : page, page.Length == PageSize ? page[^1].Key : null);
        });

    private static byte[] Flipped(byte[] bytes, long offset)
    {
        byte[] copy = [.. bytes];
        copy[Math.Min(offset, copy.Length - 1)] ^= 1;
        return copy;
    }

    private Task<T> Call<T>(Func<StoreFault, T> perform)
    {
        try
        {
            StoreFault fault = Draw();
            if (fault == StoreFault.Refused || (MayFail && cluster.Simulation.Now < _downUntil))
            {
                throw new ObjectStoreException("The store refused.");
            }

            T result = perform(fault);
            return fault == StoreFault.AnswerLost ? throw new ObjectStoreException("The answer was lost.") : Task.FromResult(result);
        }
        catch (ObjectStoreException failure)
        {
            return Task.FromException<T>(failure);
        }
    }

    private StoreFault Draw()
    {
        Choices choices = cluster.Simulation.Choices;
        if (!MayFail || !choices.Fault(ChoiceStream.ObjectStore, witness.Id, cluster.Plan.ObjectFaultPpm, out Lot lot))
        {
            return StoreFault.None;
        }

        StoreFault fault = lot.Of([StoreFault.Refused, StoreFault.AnswerLost, StoreFault.Late, StoreFault.Wrong, StoreFault.Wrong]);
        _downUntil = lot.Below(8) == 0 ? cluster.Simulation.Now + (lot.Between(100, 2_000) * Millisecond) : _downUntil;
        choices.Record(lot.Id, $"object store of {witness.Name} fails");
        cluster.Simulation.Note(TraceKind.DiskFault, witness.Id, $"object store: {fault}");
        return fault;
    }

    private enum StoreFault
    {
        None,
        Refused,
        AnswerLost,
        Late,
        Wrong,
    }

    private sealed record Stored(byte[] Bytes, byte[] Original)
    {
        public StoredObject Describe(string key) =>
            new(key, Bytes.Length, Convert.ToHexString(CryptographicOperations.HashData(HashAlgorithmName.MD5, Bytes)));
    }
}
