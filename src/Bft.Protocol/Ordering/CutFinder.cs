using Bft.Crypto;

namespace Bft.Protocol.Ordering;

/// <summary>O7: finds the final cuts in the orderers' records, in any order. Readers and orderers both use it.</summary>
/// <remarks>
/// A correct orderer votes above a cut only with that cut's proof in the same record. So only the highest cut must be put
/// together from single votes, and one vote of each orderer is all that waits here.
/// </remarks>
internal sealed class CutFinder(CharterChain chain)
{
    private LatestVotes _commits = new();

    public CharterChain Chain { get; private set; } = chain;

    /// <summary>The highest final cut.</summary>
    public VotedCut? Top { get; private set; }

    public long Height => Top?.Cut.Height ?? 0;

    /// <summary>The number of positions that are given out.</summary>
    public long End => Top?.Cut.End ?? 0;

    /// <summary>A height with two different final cuts, which takes more faulty orderers than the charter tolerates.</summary>
    public long? ForkHeight { get; private set; }

    /// <summary>Whether every orderer's latest vote is the one that has made the highest cut final.</summary>
    public bool IsUnanimous => Top is { } top && _commits.CountFor(top.Votes.Vote) == Chain.Charter.Orderers.Count;

    /// <summary>Tells whether a cut below the highest one is worth verifying.</summary>
    public Predicate<Cut> IsWanted { get; init; } = _ => false;

    /// <summary>Is called for each wanted cut, and for each new highest one.</summary>
    public Action<VotedCut> OnFinal { get; init; } = _ => { };

    /// <summary>Returns false if something in the record is forged.</summary>
    public bool TryAdd(PublicKey sender, OrderRecord record)
    {
        if (!record.Replacements.All(cut => Chain.Contains(cut) || TryAdd(cut)))
        {
            return false;
        }

        if (record.Final is { } final && IsNews(final.Cut) && !TryAdd(final))
        {
            return false;
        }

        if (record.Commit is not { } commit || commit.Cut.Height < Height || record.Replacements.Count != Chain.Number)
        {
            return true;
        }

        bool isValid = _commits.TryAdd(commit.Votes, Chain.Charter.IndexOf(sender), Chain, out OrderVotes? quorum);
        if (quorum is not null && IsNews(commit.Cut))
        {
            Take(commit with { Votes = quorum });
        }

        return isValid;
    }

    /// <summary>Notes a fork if two final cuts cannot both be part of one order.</summary>
    public void Compare(Cut lower, Cut higher)
    {
        if (higher.Digest != lower.Digest && !lower.Precedes(higher))
        {
            ForkHeight ??= lower.Height;
        }
    }

    private bool IsNews(Cut cut) => cut.Height > Height || (cut.Height == Height && cut.Digest != Top!.Cut.Digest) || IsWanted(cut);

    private bool TryAdd(VotedCut cut)
    {
        if (!Chain.IsFinal(cut))
        {
            return false;
        }

        Take(cut);
        return true;
    }

    private void Take(VotedCut final)
    {
        int number = final.Votes.Vote.Charter;
        if (final.Cut.Replacement is not null && number < Chain.Number)
        {
            Compare(final.Cut, Chain.Replacements[number].Cut);
        }
        else if (final.Cut.Replacement is not null)
        {
            Chain = Chain.With(final);
            _commits = new LatestVotes();
        }

        if (final.Cut.Height >= Height && Top is { } top)
        {
            Compare(top.Cut, final.Cut);
        }

        if (final.Cut.Height > Height)
        {
            Top = final;
        }

        OnFinal(final);
    }
}
