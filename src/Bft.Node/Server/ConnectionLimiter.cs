using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Wire.Frames;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>
/// Limits connections and calls per address and per key, and closes unauthenticated connections before they can crowd
/// out clients.
/// </summary>
/// <remarks>
/// An offence counts against the key if the caller has proven one, and otherwise against its address. A banned address
/// keeps its open sessions and may still open a few connections per second, because a correct client may share that
/// address.
/// </remarks>
internal sealed class ConnectionLimiter(EdgeLimits limits, ILogger log, TimeProvider time)
{
    /// <summary>Connections that a peer always has room for: it needs two, and some more while they are dialled again.</summary>
    private const int PeerConnections = 8;

    /// <summary>What a client that publishes and receives needs: none is displaced for fewer.</summary>
    private const int ClientConnections = 2;

    /// <summary>The calls that a new connection may be opening however many others are, if there are parties.</summary>
    private const int OpeningCallsMin = 4;

    private readonly Lock _lock = new();
    private readonly LinkedList<ConnectionState> _waiting = []; // bound: StrangersMax
    private readonly HashSet<ConnectionState> _connections = []; // bound: ConnectionsMax and StrangersMax
    private readonly Dictionary<NetworkPart, AddressCounters> _addresses = []; // bound: one per connection
    private readonly Dictionary<PublicKey, int> _owned = []; // connections; bound: keys that cluster.yaml names
    private int _calls;
    private int _pending;
    private long _unread;
    private long _lastLogMs;
    private int _unlogged;

    public TimeProvider Time => time;

    /// <summary>Addresses of strangers.</summary>
    public Bans<NetworkPart> Addresses { get; } = new(limits);

    /// <summary>Keys that were proven.</summary>
    public Bans<PublicKey> Identities { get; } = new(limits);

    public FailedCalls FailedCalls { get; } = new(log);

    /// <summary>Body bytes, over all connections, that no call has taken. Unit: bytes.</summary>
    public long UnreadBytes => Volatile.Read(ref _unread);

    public int ConnectionCount
    {
        get
        {
            lock (_lock)
            {
                return _connections.Count;
            }
        }
    }

    /// <summary>Returns the keys that have connections.</summary>
    public ConnectedClient[] Owners()
    {
        lock (_lock)
        {
            return [.. _owned.Select(owner => new ConnectedClient(owner.Key, owner.Value))];
        }
    }

    /// <summary>Serves a connection, from its first byte on.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        ConnectionState state = new(this, connection, limits);
        if (!TryEnter(state))
        {
            state.Abort("The address is banned or has too many connections.");
            return;
        }

        connection.Features.Set(state);
        try
        {
            await next(connection);
        }
        finally
        {
            Leave(state);
        }
    }

    /// <summary>Looks for those that only take up room; to be called every second.</summary>
    public void Sweep(long nowMs)
    {
        List<BodyReader> overdue;
        List<ConnectionState> lingering;
        lock (_lock)
        {
            overdue = [.. _connections.SelectMany(state => state.Bodies).Where(body => body.IsOverdue(nowMs, limits.MessageTimeout))];
            lingering = [.. _waiting.Where(state => nowMs - state.WaitingSinceMs > limits.UnauthenticatedTimeout.TotalMilliseconds)];
        }

        foreach (BodyReader body in overdue)
        {
            const string Why = "took too long to send a message";
            if (Dismiss(body.ConnectionState, Why))
            {
                Offend(body, Offence.Overdue, Why);
            }
        }

        lingering.ForEach(state => Dismiss(state, "The connection did not authenticate in time."));
    }

    /// <summary>Counts an offence: against the key, if one was proven on the connection, or else against the address.</summary>
    public void Offend(ConnectionState state, double weight, string why) => Offend(state.Owner, state.Address, weight, why);

    /// <summary>The same of a call: only a key that was proven on this one counts, for others may share the connection.</summary>
    public void Offend(BodyReader call, double weight, string why) => Offend(call.Caller, call.ConnectionState.Address, weight, why);

    /// <summary>Counts an offence against a key that was proven.</summary>
    public void Offend(PublicKey owner, double weight, string why)
    {
        if (Identities.Offend(owner, weight, time.MonotonicMs) is { } length)
        {
            LogLimited(() => log.KeyBanned(owner, (long)Math.Round(length.TotalSeconds), why));
        }
    }

    /// <summary>Ends the connections under another TLS key than this one: it was replaced.</summary>
    public void KeepOnly(Digest pin)
    {
        List<ConnectionState> others;
        lock (_lock)
        {
            others = [.. _connections.Where(state => state.HasTls && state.Pin != pin)];
        }

        others.ForEach(state => Dismiss(state, "The TLS key was replaced."));
    }

    /// <summary>An offence that ends the connection.</summary>
    public void Expel(ConnectionState state, double weight, string why)
    {
        if (Dismiss(state, why))
        {
            Offend(state, weight, why);
        }
    }

    /// <summary>A call begins.</summary>
    /// <param name="state">On this connection.</param>
    /// <param name="body">Its request.</param>
    /// <param name="refusal">Why it may not.</param>
    public bool TryBegin(ConnectionState state, BodyReader body, [NotNullWhen(false)] out string? refusal)
    {
        lock (_lock)
        {
            AddressCounters address = _addresses.GetValueOrDefault(state.Address) ?? new AddressCounters();

            // D8: parties share the open calls, and only the hello will tell whose this one is.
            refusal = _calls >= limits.CallsMax && !Parties.AreSeveral ? "The witness has reached its limit on open calls."
                : _pending >= limits.PendingCallsMax && !HasPendingReserve(state)
                    ? "The witness has too many unauthenticated calls."
                : address.Pending >= limits.PendingCallsPerAddressMax && !HasPendingReserve(state)
                    ? "This address has too many unauthenticated calls."
                : state.Pending >= limits.PendingCallsPerConnectionMax
                    ? "This connection has too many unauthenticated calls."
                : null;
            if (refusal is not null)
            {
                return false;
            }

            _calls++;
            state.Bodies.Add(body);
            Pend(state, 1);
            return true;
        }
    }

    /// <summary>A call is over.</summary>
    public void End(ConnectionState state, BodyReader body)
    {
        lock (_lock)
        {
            _calls--;
            state.HasHadCall = true;
            state.Bodies.Remove(body);
            Pend(state, -1);
        }
    }

    /// <summary>Returns the organisation to whose share a key counts, or null if it has none.</summary>
    public Func<PublicKey, string?> OrganisationOf { get; init; } = _ => null;

    public Parties Parties { get; init; } = Parties.None;

    /// <summary>A session was opened on a call.</summary>
    /// <param name="state">On this connection.</param>
    /// <param name="client">The key that was proven.</param>
    /// <param name="isKeyFull">It was refused for the connections of this key, not of all.</param>
    /// <param name="isPeer">The key is a witness's.</param>
    /// <returns>False when there is no place.</returns>
    public bool TryAdmit(ConnectionState state, PublicKey client, out bool isKeyFull, bool isPeer = false)
    {
        ConnectionState? displaced = null;
        lock (_lock)
        {
            isKeyFull = false;
            if (state.Owner != client)
            {
                int owned = _owned.GetValueOrDefault(client);
                isKeyFull = owned >= limits.ConnectionsPerIdentityMax;
                if (isKeyFull || state.IsGone || !TryMakeRoom(state, client, owned, isPeer, out displaced))
                {
                    return false;
                }

                Disown(state);
                state.Owner = client;
                state.IsPeer = isPeer;
                _owned[client] = owned + 1;
            }

            state.Party = Parties.Of(client);
            state.Sessions++;
            Pend(state, -1);
            GiveUpPlace(state);
        }

        Displace(displaced);
        return true;
    }

    /// <summary>A session is over; its call is, soon.</summary>
    public void OnSessionEnded(ConnectionState state)
    {
        ConnectionState? displaced = null;
        lock (_lock)
        {
            state.Sessions--;
            Pend(state, 1);
            if (state.Sessions == 0 && !state.IsGone)
            {
                displaced = TakePlace(state);
            }
        }

        Displace(displaced);
    }

    public void OnUnread(long bytes)
    {
        if (Interlocked.Add(ref _unread, bytes) > limits.UnreadBytesMax && bytes > 0)
        {
            Relieve();
        }
    }

    /// <summary>D8: a call without a session counts for the party that has authenticated on its connection.</summary>
    private bool HasPendingReserve(ConnectionState state)
    {
        if (state.Party is not { } party)
        {
            return Parties.AreSeveral && state.Pending < OpeningCallsMin;
        }

        int pending = _connections.Where(other => other.Party == party).Sum(other => other.Pending);
        return pending < Math.Max(OpeningCallsMin, Parties.ReserveOf(party, limits.PendingCallsMax));
    }

    /// <summary>
    /// Closes the connection with the most unread bytes, of the key with the most, of the party with the most. Keys that
    /// share a connection each count for a part of it.
    /// </summary>
    private void Relieve()
    {
        ConnectionState? heaviest;
        lock (_lock)
        {
            heaviest = UnreadBytes <= limits.UnreadBytesMax ? null : Parties
                .Heaviest(_connections.Where(state => !state.IsGone), state => state.Owner, state => state.UnreadBytes)
                .GroupBy(state => state.Owner)
                .MaxBy(states => states.Sum(state => state.UnreadBytes / Math.Max(1, state.Callers)))?
                .MaxBy(state => state.UnreadBytes);
        }

        if (heaviest is not null && Dismiss(heaviest, "The connection has too much unread request data."))
        {
            LogLimited(() => log.UnreadLimitReached(limits.UnreadBytesMax >> 20, heaviest.Owner?.ToString() ?? heaviest.Address.ToString()));
        }
    }

    private void Offend(PublicKey? client, NetworkPart address, double weight, string why)
    {
        if (client is { } key)
        {
            Offend(key, weight, why);
        }
        else if (Addresses.Offend(address, weight, time.MonotonicMs) is { } length)
        {
            LogLimited(() => log.AddressLimited(address.ToString(), limits.BannedEntriesPerSecond, (long)Math.Round(length.TotalSeconds), why));
        }
    }

    private bool TryEnter(ConnectionState state)
    {
        long now = time.MonotonicMs;
        if (!Addresses.MayEnter(state.Address, now))
        {
            return false;
        }

        ConnectionState? displaced = null;
        lock (_lock)
        {
            if (!_addresses.TryGetValue(state.Address, out AddressCounters? address))
            {
                _addresses.Add(state.Address, address = new AddressCounters());
            }

            if (address.Connections >= limits.ConnectionsPerAddressMax)
            {
                displaced = _waiting.FirstOrDefault(other => other.Address == state.Address);
                if (displaced is null)
                {
                    return false;
                }
            }

            address.Connections++;
            _connections.Add(state);
            ConnectionState? oldest = TakePlace(state);
            displaced ??= oldest;
        }

        Displace(displaced);
        return true;
    }

    private void Displace(ConnectionState? state)
    {
        if (state is not null)
        {
            Dismiss(state, "The connection was closed to make room for another one.");
        }
    }

    private void Leave(ConnectionState state)
    {
        bool wasUnfinished;
        lock (_lock)
        {
            wasUnfinished = !state.HasTls && !state.Address.IsLocal && !state.IsGone;
            state.IsGone = true;
            GiveUpPlace(state);
            Disown(state);
            _connections.Remove(state);
            AddressCounters address = _addresses[state.Address];
            address.Connections--;
            if (address is { Connections: 0, Pending: 0 })
            {
                _addresses.Remove(state.Address);
            }
        }

        state.Forget();
        if (wasUnfinished)
        {
            Offend(state, Offence.Unfinished, "opened connections without completing the TLS handshake");
        }
    }

    /// <returns>False when it was on its way out already.</returns>
    private bool Dismiss(ConnectionState state, string why)
    {
        lock (_lock)
        {
            if (state.IsGone)
            {
                return false;
            }

            state.IsGone = true;
            GiveUpPlace(state);
        }

        state.Forget();
        state.Abort(why);
        return true;
    }

    /// <summary>It waits.</summary>
    /// <returns>Who is to go for it when too many wait: the oldest of the address that has most of them. See also <see cref="EdgeLimits.OpeningGrace"/>.</returns>
    private ConnectionState? TakePlace(ConnectionState state)
    {
        state.WaitingSinceMs = time.MonotonicMs;
        state.Place = _waiting.AddLast(state);
        _addresses[state.Address].Waiting++;
        ConnectionState? oldest = _waiting.Count > limits.StrangersMax ? _waiting.MaxBy(other => _addresses[other.Address].Waiting) : null;
        return oldest?.Address != state.Address
            ? oldest
            : _waiting.FirstOrDefault(other => other.Address == state.Address && !IsStillOpening(other)) ?? state;

        bool IsStillOpening(ConnectionState other) =>
            !other.HasHadCall && state.WaitingSinceMs - other.WaitingSinceMs < limits.OpeningGrace.TotalMilliseconds;
    }

    private void GiveUpPlace(ConnectionState state)
    {
        if (state.Place is { } place)
        {
            _waiting.Remove(place);
            state.Place = null;
            _addresses[state.Address].Waiting--;
        }
    }

    /// <summary>
    /// At the connection limit, closes one connection of the key that has the most, so that a few keys cannot take them
    /// all. The new connection's key must end up with fewer, or two keys would keep displacing each other. A peer
    /// always gets a few connections.
    /// </summary>
    private bool TryMakeRoom(ConnectionState state, PublicKey client, int owned, bool isPeer, out ConnectionState? leaving)
    {
        leaving = null;
        ConnectionState[] clients = [.. _connections.Where(other => other != state && other is { IsGone: false, IsKnown: true })];
        if (clients.Length < limits.ConnectionsMax)
        {
            return true;
        }

        // D8: an organisation can make any number of keys, so its keys count as one against everybody else.
        string? own = GroupOf(client);
        ILookup<string?, ConnectionState> organisations = clients
            .ToLookup(other => other.Owner is { } key ? GroupOf(key) : null, StringComparer.Ordinal);
        int together = own is null ? owned : organisations[own].Count();
        if (organisations.Where(one => one.Key is not null).MaxBy(one => one.Count()) is { } largest
            && largest.Count() > Math.Max(together + 1, ClientConnections))
        {
            leaving = largest.GroupBy(other => other.Owner).MaxBy(others => others.Count())!.First();
            return true;
        }

        IGrouping<PublicKey?, ConnectionState>? most = clients.GroupBy(other => other.Owner)
            .Where(others => own is null || organisations[own].Contains(others.First()) || others.Count() > together + 1)
            .Where(others => !others.First().IsPeer || others.Count() > PeerConnections)
            .MaxBy(others => others.Count());
        leaving = most?.Count() > Math.Max(owned + 1, ClientConnections) || (isPeer && owned < PeerConnections) ? most?.First() : null;
        return leaving is not null;
    }

    private string? GroupOf(PublicKey key) =>
        Parties.Of(key) is { Organisation: not null } party ? party.ToString() : OrganisationOf(key);

    private void Disown(ConnectionState state)
    {
        if (state.Owner is { } owner && --_owned[owner] == 0)
        {
            _owned.Remove(owner);
        }
    }

    private void Pend(ConnectionState state, int change)
    {
        _pending += change;
        state.Pending += change;

        // Calls may outlast their connection.
        if (!_addresses.TryGetValue(state.Address, out AddressCounters? address))
        {
            _addresses.Add(state.Address, address = new AddressCounters());
        }

        address.Pending += change;
        if (address is { Connections: 0, Pending: 0 })
        {
            _addresses.Remove(state.Address);
        }
    }

    /// <summary>One line a second at most: what strangers make happen must not fill a disk.</summary>
    private void LogLimited(Action write)
    {
        long now = time.MonotonicMs;
        int unlogged;
        lock (_lock)
        {
            if (now - _lastLogMs < 1000)
            {
                _unlogged++;
                return;
            }

            _lastLogMs = now;
            unlogged = _unlogged;
            _unlogged = 0;
        }

        write();
        if (unlogged > 0)
        {
            log.SimilarLinesSuppressed(unlogged);
        }
    }

    private sealed class AddressCounters
    {
        public int Connections { get; set; }

        public int Waiting { get; set; }

        public int Pending { get; set; }
    }
}
