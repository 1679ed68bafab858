using System.Collections.Concurrent;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>Asks the witnesses for their state when a publisher's batches stay uncertified, and reports the cause.</summary>
/// <remarks>A witness that does not ack sends no refusal (W9), so the publisher would otherwise wait without a word.</remarks>
internal sealed class StallCheck(
    Committee committee, Topic topic, Func<bool> hasRateLimit, Func<Task<WitnessHealth[]>> askStatus, Action<ClientNotice> notify)
{
    private const long FirstWaitMs = 2000;
    private const long WaitMsMax = 60_000;
    private const long RefusalLastsMs = 10_000;

    // Overload stalls all publishers of a process at once, so they share one question.
    private static readonly ConcurrentDictionary<ClusterId, Asked> Latest = new(); // bound: clusters that the process publishes to

    private readonly Dictionary<WitnessIndex, (string Text, long AtMs)> _withoutRoom = []; // bound: the committee
    private long? _dueMs;
    private long _waitMs;
    private volatile string? _cause;

    /// <summary>Says in a short clause why the batches wait, or is null if that is not known. Any thread may ask.</summary>
    public string? Cause => _cause;

    public void OnCertified() => _dueMs = null;

    public void OnRefusal(WitnessIndex witness, Refusal refusal, long nowMs)
    {
        if (refusal.Reason == RefusalReason.NoRoom)
        {
            _withoutRoom[witness] = (refusal.Text, nowMs);
        }
    }

    /// <summary>Is called by the publisher's loop, at least once in each tick.</summary>
    public void Look(bool isWaiting, long nowMs)
    {
        if (!isWaiting)
        {
            _dueMs = null;
        }
        else if (_dueMs is null)
        {
            (_waitMs, _dueMs) = (FirstWaitMs, nowMs + FirstWaitMs);
            _cause = null;
        }
        else if (nowMs >= _dueMs)
        {
            _waitMs = Math.Min(2 * _waitMs, WaitMsMax);
            _dueMs = nowMs + _waitMs;
            Dictionary<WitnessIndex, string> full = _withoutRoom.Where(one => nowMs - one.Value.AtMs < RefusalLastsMs)
                .ToDictionary(one => one.Key, one => one.Value.Text);
            _ = Task.Run(() => CheckAsync(full, nowMs));
        }
    }

    /// <summary>Returns a notice if witnesses that report not acknowledging leave fewer than a quorum.</summary>
    internal static WitnessesNotAcknowledging? Explain(CommitteeSize size, Topic topic, IReadOnlyList<WitnessHealth> answers)
    {
        WitnessIndex[] lost = In(WitnessState.NotAcking);
        WitnessIndex[] starting = In(WitnessState.Recovering);
        int serving = In(WitnessState.Serving).Length;
        if (serving >= size.Quorum || lost.Length + starting.Length == 0)
        {
            return null;
        }

        string reason = $"Only {serving} of {size.Count} witnesses are acknowledging batches, and a quorum is {size.Quorum}.";
        if (lost.Length > 0)
        {
            reason += $" Data loss was detected by {Names(lost)}. A witness detects it when a peer or an old client shows it "
                + "its own signature from before its data was wiped or restored. It then acknowledges nothing for two days. "
                + "If all witnesses were restored from backups, their operators must declare that; see docs/restore.md. "
                + "To start a test cluster afresh, create a new one with `bft init`.";
        }

        if (starting.Length > 0)
        {
            reason += $" The start-up check is still running on {Names(starting)}; it needs connections to the other witnesses.";
        }

        return new WitnessesNotAcknowledging(topic, reason, IsLasting: lost.Length >= size.OneCorrect);

        WitnessIndex[] In(WitnessState state) =>
            [.. answers.Where(answer => answer.Status?.State == state).Select(answer => answer.Witness)];
    }

    private static string Names(WitnessIndex[] witnesses) =>
        $"witness{(witnesses.Length > 1 ? "es" : "")} {string.Join(", ", witnesses.Select(witness => witness.Value))}";

    /// <summary>S5: returns a notice if the witnesses without room are needed for a quorum.</summary>
    private WitnessesNotAcknowledging? ExplainRoom(Dictionary<WitnessIndex, string> full, WitnessHealth[] answers)
    {
        int others = answers.Count(answer => answer.Status?.State == WitnessState.Serving && !full.ContainsKey(answer.Witness));
        if (full.Count == 0 || others >= committee.Size.Quorum)
        {
            return null;
        }

        string text = full.Values.CountBy(one => one, StringComparer.Ordinal).MaxBy(same => same.Value).Key;
        string reason = $"There is no room at {Names([.. full.Keys.Order()])}: {PlainText.Escape(text)}.";
        return new WitnessesNotAcknowledging(topic, reason, IsLasting: false) { IsOutOfRoom = true };
    }

    private string? CauseOf(WitnessesNotAcknowledging? notice, WitnessHealth[] answers)
    {
        if (notice is { IsOutOfRoom: true })
        {
            return "the witnesses have no room in the topic, in its owner's share or on their disks";
        }

        if (answers.Count(answer => answer.Status is not null) < committee.Size.Quorum)
        {
            return "no quorum of witnesses answers";
        }

        if (answers.Count(answer => answer.Status?.State == WitnessState.Serving) < committee.Size.Quorum)
        {
            return "too few witnesses are serving";
        }

        return hasRateLimit() ? "a rate limit applies to this key" : null;
    }

    private async Task CheckAsync(Dictionary<WitnessIndex, string> full, long nowMs)
    {
        Asked fresh = new(nowMs, new Lazy<Task<WitnessHealth[]>>(askStatus));
        Asked asked = Latest.AddOrUpdate(committee.Cluster, fresh, (_, last) => last.IsUsable(nowMs) ? last : fresh);
        try
        {
            WitnessHealth[] answers = await asked.Answers.Value.ConfigureAwait(false);
            WitnessesNotAcknowledging? notice = Explain(committee.Size, topic, answers) ?? ExplainRoom(full, answers);
            _cause = CauseOf(notice, answers);
            if (notice is not null)
            {
                notify(notice);
            }
        }
        catch (Exception)
        {
            // The client that asked was disposed, or its key could not sign. The next check asks again.
        }
    }

    private sealed record Asked(long AtMs, Lazy<Task<WitnessHealth[]>> Answers)
    {
        public bool IsUsable(long nowMs) => nowMs - AtMs < FirstWaitMs || !Answers.IsValueCreated || !Answers.Value.IsCompleted;
    }
}
