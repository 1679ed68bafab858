using Bft.Cli.Dashboard;
using Bft.Cli.Groups;
using Bft.Cli.Proofs;
using Bft.Cli.Queues;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Cli.Doctor;

/// <summary>Asks for all that an identity may know of a cluster, and passes it to the checks. `bft doctor` and the dashboard share it.</summary>
internal sealed class Checkup
{
    /// <summary>The time between two questions to the witnesses. It shows a rate, and that a cut link is not just being opened.</summary>
    private static readonly TimeSpan SamplePause = TimeSpan.FromSeconds(2);

    /// <summary>Reading would wait for ever for witnesses that are lost meanwhile, and a monitor needs an answer.</summary>
    private static readonly TimeSpan StoredTimeout = TimeSpan.FromMinutes(5);

    private readonly BftClient _client;
    private readonly AgeLimits _limits;
    private readonly List<Finding> _findings = [];
    private readonly List<GroupReading> _groups = [];
    private readonly List<(Topic Topic, ConsumerHold Hold)> _holds = [];
    private List<TopicInfo> _topics = [];

    private Checkup(BftClient client, AgeLimits limits)
    {
        _client = client;
        _limits = limits;
    }

    public IReadOnlyList<Finding> Findings => _findings;

    public WitnessHealth[] Witnesses { get; private set; } = [];

    public IReadOnlyList<GroupReading> Groups => _groups;

    public IReadOnlyList<(Topic Topic, ConsumerHold Hold)> Holds => _holds;

    public IReadOnlyList<GatewayReport> Gateways { get; private set; } = [];

    public IReadOnlyList<ShareUse> Shares => new StatusConsensus(Witnesses.Select(answer => answer.Status), Cluster.Committee.Size).Shares;

    public CheckupEvent Summary =>
        new(_findings.Count, Witnesses.Length, _topics.Count(one => !TopicListing.IsOwn(one.Topic)), _groups.Count, Gateways.Count);

    private ClusterFile Cluster => _client.Cluster;

    private DateTimeOffset Now => _client.Time.GetUtcNow();

    public static async Task<Checkup> RunAsync(BftClient client, AgeLimits limits, CancellationToken cancellationToken)
    {
        Checkup checkup = new(client, limits);
        await checkup.CheckWitnessesAsync(cancellationToken);
        if (checkup.Witnesses.Count(answer => answer.Status is not null) < client.Cluster.Committee.Size.Quorum)
        {
            return checkup;
        }

        try
        {
            using CancellationTokenSource limit = client.Time.StartTimeout(StoredTimeout, cancellationToken);
            await checkup.CheckStoredAsync(limit.Token);
        }
        catch (Exception error) when (error is BftException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            string cause = error is BftException ? error.Message : "It has taken five minutes.";
            checkup._findings.Add(Finding.Unchecked("", $"The check is incomplete. {cause}"));
        }

        return checkup;
    }

    private async Task CheckWitnessesAsync(CancellationToken cancellationToken)
    {
        StatusSample first = await AskAsync(cancellationToken);
        StatusSample last = first;
        if (first.Answers.Any(answer => answer.Status is { } status
            && (status.Text.Length > 0 || status.Shares.Any(use => use.IsHalfUsed) || status.Peers.Any(peer => !peer.IsConnected))))
        {
            await Task.Delay(SamplePause, _client.Time, cancellationToken);
            last = await AskAsync(cancellationToken);
        }

        Witnesses = last.Answers;
        _findings.AddRange(new WitnessChecks(Cluster, last, first).All());
    }

    private async Task<StatusSample> AskAsync(CancellationToken cancellationToken)
    {
        DateTimeOffset askedAt = Now;
        return new StatusSample(await _client.GetBriefStatusAsync(cancellationToken), askedAt);
    }

    private async Task CheckStoredAsync(CancellationToken cancellationToken)
    {
        await DirectoryViews.PresentAsync(_client, cancellationToken);
        _findings.AddRange(RightChecks.Of(Cluster));
        await CheckEvidenceAsync(cancellationToken);
        _topics = await ListTopicsAsync(cancellationToken);
        await CheckGroupsAsync(cancellationToken);
        await CheckHoldsAsync(cancellationToken);
        List<string> names = await GatewayReports.FindAsync(_client, int.MaxValue, cancellationToken);
        Gateways = await GatewayReports.ReadAsync(_client, _client.Time, names, cancellationToken);
        _findings.AddRange(Gateways.SelectMany(ConsumerChecks.Of));
    }

    /// <summary>Evidence stays for ever, so only that against a key which still counts is a finding.</summary>
    private async Task CheckEvidenceAsync(CancellationToken cancellationToken)
    {
        if (!Witnesses.Any(answer => answer.Status is { EvidenceCount: > 0 }))
        {
            return;
        }

        WitnessEvidence[] answers = await _client.GetEvidenceAsync(cancellationToken);
        foreach (VerifiedEvidence piece in answers.SelectMany(answer => answer.Evidence).DistinctBy(piece => piece.Offender))
        {
            EvidenceReport report = EvidenceReport.Of(piece, Cluster);
            if (report.Witness is { } witness && !report.IsKeyRetired)
            {
                _findings.Add(new Finding("evidence", $"witness {witness}", $"There is proof that {report.Sentence}",
                    "Save the proof with `bft evidence --out`, and replace that witness with `bft committee propose`."));
            }
            else if (report.Witness is null && Cluster.ClientOf(piece.Offender) is { } publisher)
            {
                _findings.Add(new Finding("evidence", publisher.Name, $"There is proof that {report.Sentence}",
                    "Save the proof with `bft evidence --out`. Then remove that client, or give it a new key."));
            }
        }
    }

    private async Task<List<TopicInfo>> ListTopicsAsync(CancellationToken cancellationToken)
    {
        List<TopicInfo> topics = [];
        for (string? after = ""; after is not null;)
        {
            TopicPage page = await _client.GetTopicsAsync("", after, BftClient.TopicsPerPageMax, cancellationToken);
            topics.AddRange(page.Topics);
            after = page.Next;
        }

        return topics;
    }

    private async Task CheckGroupsAsync(CancellationToken cancellationToken)
    {
        await using MessageBus bus = _client.CreateBus();
        foreach (string name in GroupReading.NamesIn(_topics.Where(one => Cluster.MayRead(one.Topic, _client.Identity)), Cluster))
        {
            GroupReading group = await GroupReading.ReadAsync(bus, name, cancellationToken);
            cancellationToken.ThrowIfCancellationRequested();
            _groups.Add(group);
            _findings.AddRange(new ConsumerChecks(Cluster, _limits, Now).Of(group));
        }
    }

    /// <summary>A group that was read is judged by its lag instead, because its delayed jobs rightly hold old messages.</summary>
    private async Task CheckHoldsAsync(CancellationToken cancellationToken)
    {
        HashSet<(string, Topic)> judged =
            [.. _groups.SelectMany(group => (group.Status?.Topics ?? []).Select(topic => (BuiltInTopics.Progress + group.Name, topic.Topic)))];
        HashSet<Topic?> filling = [.. Shares.Where(use => use.IsHalfUsed).Select(use => use.Topic)];
        foreach (Topic topic in _topics.Select(one => one.Topic).Where(topic => !TopicListing.IsOwn(topic)))
        {
            bool isFilling = filling.Contains(topic);
            foreach (ConsumerHold hold in await _client.GetHoldsAsync(topic, cancellationToken))
            {
                _holds.Add((topic, hold));
                if (isFilling || !judged.Contains((hold.Consumer, topic)))
                {
                    _findings.AddRange(new ConsumerChecks(Cluster, _limits, Now).Of(topic, hold, isFilling));
                }
            }
        }
    }
}
