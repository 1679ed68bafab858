using Bft.Crypto;

namespace Bft.Node;

/// <summary>D8: divides one limit of a witness, so that a party can use up only its own share. Thread-safe.</summary>
/// <remarks>
/// Half of the limit is reserved for the parties, and the other half goes to whoever comes first. A party that is below
/// its reserve always gets one more item, because a reserve may be smaller than a batch.
/// </remarks>
/// <param name="parties">Who shares.</param>
/// <param name="limit">For all of them together.</param>
/// <param name="what">Names the limit in a refusal.</param>
/// <param name="reserveMin">What a party needs to work at all.</param>
internal sealed class SharedLimit(Parties parties, long limit, string what, long reserveMin = 1)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<Party, Share> _shares = []; // bound: the organisations and witnesses
    private readonly long _commonMax = limit / 2;
    private long _common;

    /// <summary>Returns the share that a key's call uses, or null if there are no parties.</summary>
    public Share? ShareOf(PublicKey key)
    {
        if (parties.Of(key) is not { } party)
        {
            return null;
        }

        lock (_lock)
        {
            if (!_shares.TryGetValue(party, out Share? share))
            {
                share = new Share(this, $"The share of {party} in this witness's {what} is used up.");
                _shares.Add(party, share);
            }

            share.SetReserve(Math.Max(reserveMin, parties.ReserveOf(party, limit)));
            return share;
        }
    }

    /// <summary>What one party uses.</summary>
    internal sealed class Share(SharedLimit all, string refusal)
    {
        private long _reserve;
        private long _used;

        public string Refusal => refusal;

        public long Used => Volatile.Read(ref _used);

        /// <summary>Whether the party is far from being refused.</summary>
        public bool HasPlenty =>
            Used < Volatile.Read(ref _reserve) / 2 || Volatile.Read(ref all._common) < all._commonMax / 2;

        private long Borrowed => Math.Max(0, _used - _reserve);

        /// <summary>Counts an item if it fits.</summary>
        /// <param name="amount">The item's size.</param>
        /// <param name="before">What is counted for the same item already.</param>
        /// <param name="together">How many such items a party needs at once, and so gets while it is below its reserve.</param>
        public bool TryTake(long amount, long before = 0, int together = 1)
        {
            lock (all._lock)
            {
                Add(amount - before);
                if (IsExceededBy(together * amount))
                {
                    Add(before - amount);
                    return false;
                }

                return true;
            }
        }

        /// <summary>Counts an amount whether or not it fits. A negative one is given back.</summary>
        public void Add(long amount)
        {
            lock (all._lock)
            {
                long borrowed = Borrowed;
                _used += amount;
                all._common += Borrowed - borrowed;
            }
        }

        /// <summary>Tells whether an item that is counted already does not fit.</summary>
        public bool IsExceededBy(long amount)
        {
            lock (all._lock)
            {
                return _used - amount >= _reserve && all._common > all._commonMax;
            }
        }

        /// <summary>A reload may change the number of organisations. The caller holds the lock.</summary>
        internal void SetReserve(long reserve)
        {
            long borrowed = Borrowed;
            _reserve = reserve;
            all._common += Borrowed - borrowed;
        }
    }
}
