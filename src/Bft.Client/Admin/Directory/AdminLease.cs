using System.Security.Cryptography;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>D10: one command's side of its organisation's lease. It renews the lease until it is disposed.</summary>
internal sealed class AdminLease(CommitteeTracker committees) : IAsyncDisposable
{
    private const int RandomBits = 20;

    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan GraceMax = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan RenewalPause = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _disposed = new();
    private readonly ulong _ticket = (ulong)((committees.Time.WallMs << RandomBits)
        + RandomNumberGenerator.GetInt32(1 << RandomBits));

    private Dictionary<WitnessIndex, ulong> _terms = [];
    private TimeSpan _grace = Grace;
    private Epoch _epoch;
    private Task? _renewing;
    private volatile bool _isGranted;

    /// <summary>Asks for the lease. The witnesses wait a moment for its release before they say no.</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<bool> TryAcquireAsync(CancellationToken cancellationToken)
    {
        Committee committee = committees.Current.Committee;
        List<WitnessAnswer<DirectoryReport>> answers =
            await AskAsync(LeaseStep.Request, _grace, null, cancellationToken).ConfigureAwait(false);
        _epoch = committee.Epoch;
        _terms = answers.Where(one => one.Value!.Term is not null).ToDictionary(one => one.Witness, one => one.Value!.Term!.Value);
        _isGranted = _terms.Count >= committee.Size.Responsive;
        if (answers.Count - _terms.Count <= committee.Size.FaultyMax && _grace < GraceMax)
        {
            // If another attempt follows, faulty witnesses may be the only cause, and the slowest correct ones are needed.
            _grace *= 2;
        }

        _renewing ??= RenewAsync();
        return _isGranted;
    }

    /// <summary>Returns true if n − f members confirm that no other command has had the lease since it was acquired.</summary>
    public async Task<bool> IsHeldAsync(CancellationToken cancellationToken)
    {
        try
        {
            await AskAsync(LeaseStep.Renew, TimeSpan.Zero, _terms, cancellationToken).ConfigureAwait(false);
            _isGranted = committees.Current.Committee.Epoch == _epoch;
        }
        catch (TooFewAnswersException)
        {
            _isGranted = false;
        }

        return _isGranted;
    }

    public async ValueTask DisposeAsync()
    {
        await _disposed.CancelAsync().ConfigureAwait(false);
        await (_renewing ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _disposed.Dispose();
        await TellAsync(LeaseStep.Release, CancellationToken.None).ConfigureAwait(false);
    }

    private async Task RenewAsync()
    {
        using PeriodicTimer timer = new(RenewalPause, committees.Time);
        while (await timer.WaitForNextTickAsync(_disposed.Token).ConfigureAwait(false))
        {
            await TellAsync(_isGranted ? LeaseStep.Renew : LeaseStep.Request, _disposed.Token).ConfigureAwait(false);
        }
    }

    /// <summary>Ignores failures, because a lease that a witness does not hear of expires there.</summary>
    private async Task TellAsync(LeaseStep step, CancellationToken cancellationToken)
    {
        TimeSpan time = step == LeaseStep.Release ? RenewalPause : 3 * RenewalPause;
        using CancellationTokenSource limit = committees.Time.StartTimeout(time, cancellationToken);
        Task asking = AskAsync(step, step == LeaseStep.Release ? Grace : time, null, limit.Token);
        await asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>With <paramref name="terms"/>, an answer counts only if it repeats its witness's term.</summary>
    private Task<List<WitnessAnswer<DirectoryReport>>> AskAsync(
        LeaseStep step, TimeSpan grace, Dictionary<WitnessIndex, ulong>? terms, CancellationToken cancellationToken)
    {
        DirectoryFrame question = new(default, new DirectoryQuestion([], []).Encode()) { Step = step, Ticket = _ticket };
        return committees.AskAsync(view => QuorumCalls.AskAsync(
            view.Connections,
            view.Committee.Size,
            async (connection, enough) =>
            {
                WitnessAnswer<DirectoryReport> answer =
                    await DirectoryCalls.AskAsync(connection, view.Session, question, enough).ConfigureAwait(false);
                bool counts = terms is null || (terms.TryGetValue(answer.Witness, out ulong term) && answer.Value?.Term == term);
                return counts ? answer : answer with { Value = null, Problem = "It does not confirm the lease." };
            },
            grace,
            cancellationToken));
    }
}
