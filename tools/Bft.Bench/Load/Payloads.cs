using System.Buffers.Binary;
using System.Globalization;
using System.Text;

namespace Bft.Bench.Load;

/// <summary>The messages of a run: the same for the same seed and size, each different, and known again by the receiver.</summary>
/// <remarks>A message is its number and then bytes from a pool: random ones, or lines of JSON. So making one costs a copy, and checking it a comparison.</remarks>
internal sealed class Payloads
{
    /// <summary>The smallest message: its number.</summary>
    public const int SizeMin = sizeof(long);

    private const int PoolBytes = 1 << 20;
    private const int Stride = 4099; // a prime, so that neighbours begin far apart and all of the pool is used

    private static readonly string[] Pairs = ["EURUSD", "GBPUSD", "USDJPY", "USDCHF", "AUDUSD", "EURGBP"];

    private readonly byte[] _pool;

    /// <param name="seed">Chooses all bytes but the numbers.</param>
    /// <param name="size">Of a message, from <see cref="SizeMin"/>. Unit: bytes.</param>
    /// <param name="isJson">Bytes that compress as real ones do, instead of random ones, which never do.</param>
    public Payloads(int seed, int size, bool isJson = false)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(size, SizeMin);
        Size = size;
        _pool = new byte[PoolBytes + size];
#pragma warning disable CA5394 // Input of a measurement, not a secret.
        Random random = new(seed);
        random.NextBytes(_pool);
        int at = 0;
        while (isJson && at < _pool.Length)
        {
            at += Write(Line(random), _pool.AsSpan(at));
        }
#pragma warning restore CA5394
    }

    public int Size { get; }

    /// <summary>Makes a message.</summary>
    /// <param name="number">From 0.</param>
    /// <param name="buffer"><see cref="Size"/> bytes.</param>
    public void Write(long number, Span<byte> buffer)
    {
        BinaryPrimitives.WriteInt64LittleEndian(buffer, number);
        Rest(number).CopyTo(buffer[SizeMin..]);
    }

    /// <summary>The number that a message begins with; −1 when it is too short for one.</summary>
    public static long NumberOf(ReadOnlySpan<byte> payload) => payload.Length < SizeMin ? -1 : BinaryPrimitives.ReadInt64LittleEndian(payload);

    /// <summary>Whether these are the bytes of the message that they say they are.</summary>
    public bool IsWhole(ReadOnlySpan<byte> payload) => payload.Length == Size && payload[SizeMin..].SequenceEqual(Rest(NumberOf(payload)));

#pragma warning disable CA5394 // As above.
    /// <summary>An order as an exchange would log it: names and forms repeat, what it is about does not.</summary>
    private static string Line(Random random) => string.Create(
        CultureInfo.InvariantCulture,
        $$"""{"time":"2026-03-{{random.Next(1, 29):00}}T{{random.Next(24):00}}:{{random.Next(60):00}}:{{random.Next(60):00}}.{{random.Next(1_000_000):000000}}Z","order":"{{random.NextInt64():x16}}","pair":"{{Pairs[random.Next(Pairs.Length)]}}","side":"{{(random.Next(2) == 0 ? "buy" : "sell")}}","price":{{random.Next(10_000, 200_000) / 1e5}},"quantity":{{random.Next(1, 500) * 1000}},"client":{{random.Next(10_000)}}}{{'\n'}}""");
#pragma warning restore CA5394

    private static int Write(string line, Span<byte> destination) => Encoding.ASCII.GetBytes(line.AsSpan(0, Math.Min(line.Length, destination.Length)), destination);

    private ReadOnlySpan<byte> Rest(long number) => _pool.AsSpan((int)((ulong)number * Stride % PoolBytes), Size - SizeMin);
}
