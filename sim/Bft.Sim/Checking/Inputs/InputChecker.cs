using Bft.Protocol.Membership;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A frame that a party is about to handle, or a tick if it has no call and no frame.</summary>
/// <param name="Party">It follows the protocol.</param>
/// <param name="Call">The call that brought the frame.</param>
/// <param name="Frame">The frame as it came.</param>
/// <param name="Verified">What a publisher's validator made of the frame.</param>
internal readonly record struct Input(Party Party, Connection? Call, IFrame? Frame, object? Verified)
{
    public Party Sender => Call!.Other(Party);

    /// <summary>The sender's index, if it is a witness.</summary>
    public WitnessIndex Witness => new(Sender.Identity);
}

/// <summary>
/// Looks at a party before an input, and checks the effect right after it. A resend therefore cannot make up for an
/// input that was dropped.
/// </summary>
internal abstract class InputChecker : Checker
{
    private readonly List<Action> _checks = [];
    private readonly Dictionary<int, bool> _validBundles = [];
    private readonly List<Action<WitnessEffects>> _looks = [];

    /// <summary>A party that follows the protocol is about to handle a frame or a tick.</summary>
    public void OnInput(in Input input)
    {
        Clear();

        // With more than f liars a party may meet a fork, after which it rightly takes nothing more.
        if (!Facts.IsBeyondModel)
        {
            Examine(input);
        }
    }

    /// <summary>A witness has decided something, and has performed none of it yet.</summary>
    public void OnDecided(WitnessEffects effects)
    {
        foreach (Action<WitnessEffects> look in _looks)
        {
            look(effects);
        }
    }

    /// <summary>The party has handled the input, and has not crashed over it.</summary>
    public void OnInputHandled()
    {
        foreach (Action check in _checks)
        {
            check();
        }

        Clear();
    }

    protected abstract void Examine(in Input input);

    /// <summary>Runs a check when the present input has been handled.</summary>
    protected void Then(Action check) => _checks.Add(check);

    /// <summary>Looks at what a witness decides while it handles the present input.</summary>
    protected void WhenDecided(Action<WitnessEffects> look) => _looks.Add(look);

    /// <summary>Returns a certificate if it is valid and the party knows its epoch.</summary>
    protected SeenCertificate? ValidCertificate(Party party, ReadOnlyMemory<byte> bytes) =>
        Facts.Sightings.Certificate(bytes.Span) is { } seen && seen.Epoch <= Facts.EpochOf(party.Id)
            && Facts.Verify.Certificate(bytes.Span) is null ? seen : null;

    /// <summary>Returns a bundle if all its acks are valid and the party knows their epoch.</summary>
    protected SeenBundle? ValidBundle(Party party, ReadOnlyMemory<byte> bytes)
    {
        if (Facts.Sightings.Bundle(bytes.Span) is not { } seen || seen.Root.Epoch > Facts.EpochOf(party.Id))
        {
            return null;
        }

        if (!_validBundles.TryGetValue(seen.Id, out bool isValid))
        {
            _validBundles.Add(seen.Id, isValid = Facts.Verify.Acks(bytes.Span) is null);
        }

        return isValid ? seen : null;
    }

    /// <summary>Returns the state that is kept under a key, and begins it if there is none.</summary>
    protected static TState StateOf<TKey, TState>(Dictionary<TKey, TState> states, TKey key)
        where TKey : notnull
        where TState : new() => states.TryGetValue(key, out TState? state) ? state : states[key] = new TState();

    private void Clear()
    {
        _checks.Clear();
        _looks.Clear();
    }
}
