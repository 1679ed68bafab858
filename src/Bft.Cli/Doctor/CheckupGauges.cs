using System.Diagnostics.Metrics;
using Bft.Messaging;

namespace Bft.Cli.Doctor;

/// <summary>The metrics of `bft doctor --metrics`, which show the last checkup. Thread-safe.</summary>
internal sealed class CheckupGauges : IDisposable
{
    private volatile Result? _last;

    public CheckupGauges()
    {
        Add("bft_doctor_checked_timestamp_seconds", "When the last checkup ended.", last => [new(last.Time.ToUnixTimeSeconds())]);
        Add("bft_doctor_findings", "The findings of the last checkup.", last =>
            last.Checkup.Findings.CountBy(finding => finding.Kind).Select(kind => One(kind.Value, ("kind", kind.Key))));
        AddOfGroups("bft_group_open_jobs", "The jobs that a group has not finished.", (topic, _) => topic.Open);
        AddOfGroups("bft_group_running_jobs", "The open jobs that its workers hold.", (topic, _) => topic.Running);
        AddOfGroups("bft_group_delayed_jobs", "The open jobs that wait for their time.", (topic, _) => topic.Delayed);
        AddOfGroups("bft_group_oldest_job_seconds", "How long its oldest job that is due has waited.", (topic, now) => AgeOf(topic.WaitingSince, now));
        Add("bft_group_dead_letters", "Its dead letters that nobody has retried or removed.", last =>
            OfGroups(last, (topic, _) => topic.DeadLetters).Concat(OtherLettersOf(last)));
        Add("bft_consumer_held_messages", "The messages that a topic keeps until a consumer is done.", last =>
            last.Checkup.Holds.Select(one => One(one.Hold.Messages, ("topic", one.Topic.Name), ("consumer", one.Hold.Consumer))));
        Add("bft_consumer_held_seconds", "The age of the oldest of those messages.", last =>
            last.Checkup.Holds.Select(one => One(AgeOf(one.Hold.Oldest, last.Time), ("topic", one.Topic.Name), ("consumer", one.Hold.Consumer))));
        Add("bft_owner_share_used_ratio", "How much of a share of a retainBytes is used.", last => last.Checkup.Shares.Select(use =>
            One(use.Ratio, ("share", use.Kind), ("owner", use.Owner), ("sender", use.Sender), ("topic", use.Topic?.Name ?? ""))));
    }

    public Meter Meter { get; } = new("Bft.Doctor");

    public bool HasCheckup => _last is not null;

    public void Show(Checkup checkup, DateTimeOffset time) => _last = new Result(checkup, time);

    public void Dispose() => Meter.Dispose();

    private static double AgeOf(DateTimeOffset? since, DateTimeOffset now) => Math.Max(0, Math.Round((now - since)?.TotalSeconds ?? 0));

    private static Measurement<double> One(double value, params (string Name, string Value)[] labels) =>
        new(value, labels.Select(label => KeyValuePair.Create(label.Name, (object?)label.Value)));

    /// <summary>A figure that is unknown is left out, so that it does not pass for zero.</summary>
    private static IEnumerable<Measurement<double>> OfGroups(Result last, Func<GroupTopicStatus, DateTimeOffset, double?> read) =>
        from reading in last.Checkup.Groups
        from topic in reading.Status?.Topics ?? []
        let value = topic.IsProgressLost ? null : read(topic, last.Time)
        where value is not null
        select One(value.Value, ("group", reading.Name), ("topic", topic.Topic.Name));

    /// <summary>Only a letter itself names the topic of its job.</summary>
    private static IEnumerable<Measurement<double>> OtherLettersOf(Result last) =>
        from reading in last.Checkup.Groups
        where reading.Status?.OtherLetters > 0
        select One(reading.Status!.OtherLetters, ("group", reading.Name), ("topic", ""));

    private void Add(string name, string description, Func<Result, IEnumerable<Measurement<double>>> read) =>
        Meter.CreateObservableGauge(name, () => _last is { } last ? read(last) : [], description: description);

    private void AddOfGroups(string name, string description, Func<GroupTopicStatus, DateTimeOffset, double?> read) =>
        Add(name, description, last => OfGroups(last, read));

    private sealed record Result(Checkup Checkup, DateTimeOffset Time);
}
