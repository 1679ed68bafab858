using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>A1, A2: collects a quorum's consent to the records of a promise.</summary>
internal sealed class PromiseConsents(IAdminHost host, DirectoryEdit edit)
{
    /// <summary>No correct witness needs a counter that is further ahead.</summary>
    private const long AheadMaxMs = 26 * 3_600_000;

    /// <summary>Returns the change with the lowest counter, from the wanted one up, to which a quorum consents.</summary>
    public async Task<DirectoryChange> CollectAsync(TopicPromise wanted)
    {
        // Only a witness's first claim counts, so a liar causes one more question at most.
        Dictionary<WitnessIndex, ulong> claims = [];
        for (int left = host.Settings.Committee.Size.Count + 2; left > 0; left--)
        {
            IReadOnlyDictionary<WitnessIndex, DirectoryAnswer> answers =
                await host.AskAsync(new([], []) { Purges = [wanted.Record] }, [wanted.Record]).ConfigureAwait(false);
            if (ConsentIn(answers, wanted) is { } consent)
            {
                return new DirectoryChange(edit.Organisation.Name, host.ClockMs, [wanted.Record]) { Consent = consent };
            }

            ulong counterMax = host.Settings.Committee.CounterAt(host.ClockMs + AheadMaxMs);
            foreach ((WitnessIndex witness, DirectoryAnswer answer) in answers)
            {
                claims.TryAdd(witness, answer.Counters is [var lowest] && lowest <= counterMax ? lowest : 0);
            }

            // A liar and a slow witness must not leave earlier messages out of the promise for ever.
            ulong tried = wanted.Promise.FirstCounter;
            if (claims.Values.Count(claim => claim > tried) >= host.Settings.Committee.Size.OneCorrect)
            {
                ulong next = claims.Values.Where(claim => claim > tried).Min();
                wanted = wanted with { Promise = wanted.Promise with { FirstCounter = next } };
            }
        }

        throw new DirectoryException(
            $"Too few witnesses have agreed that '{wanted.Name}' is append-only. Check `bft status`, their clocks, and whether their "
            + "cluster.yaml gives the topic a retention. Then run the command again.");
    }

    private PurgeConsent? ConsentIn(IReadOnlyDictionary<WitnessIndex, DirectoryAnswer> answers, TopicPromise wanted)
    {
        Committee committee = host.Settings.Committee;
        byte[] statement = PurgeConsent.Statement(committee, edit.Admin, edit.Organisation.Name, [wanted.Record]);
        (WitnessIndex, Signature)[] given = [.. answers
            .Where(one => one.Value.Consent is { } signature && PurgeConsent.IsGiven(committee, statement, one.Key, signature, edit.Scheme))
            .Take(committee.Size.Quorum).Select(one => (one.Key, one.Value.Consent!.Value))];
        return given.Length == committee.Size.Quorum ? new PurgeConsent(committee.Epoch, given) : null;
    }
}
