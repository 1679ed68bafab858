using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Today's code opens a cluster with a directory, released streams, work queues and two gateways.</summary>
public sealed class OrganisationDataTests
{
    private const string Name = "organisation";

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task The_journals_have_each_kind_of_record_both_in_a_checkpoint_and_after_it(string release)
    {
        await using ProcessCluster cluster = Restore(release);

        JournalSummary[] journals = [.. ClusterFolder.Witnesses.Select(cluster.Folder.WitnessData).Select(JournalSummary.Of)];

        foreach (byte kind in new[] { JournalSummary.Release, JournalSummary.Purge, JournalSummary.DirectoryPart })
        {
            Assert.All(journals, journal => Assert.NotEmpty(journal.HeadsOf(kind, inCheckpoint: true)));
            Assert.All(journals, journal => Assert.NotEmpty(journal.HeadsOf(kind, inCheckpoint: false)));
        }

        Assert.NotEmpty(journals[0].HeadsOf(JournalSummary.Ballot, inCheckpoint: true));
        Assert.NotEmpty(journals[2].HeadsOf(JournalSummary.Ballot, inCheckpoint: false));
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task A_saved_copy_and_an_export_give_the_directory_without_any_witness(string release)
    {
        await using ProcessCluster cluster = Restore(release);

        await using BftClient admin = cluster.Folder.Connect("admin");
        await using FileStream export = File.OpenRead(cluster.Folder.PathOf("directory.export"));

        DirectoryChecks.AssertSameEntries(cluster, admin.Cluster);
        DirectoryChecks.AssertSameEntries(cluster, ClientDirectory.ReadExport(ClusterFile.Load(cluster.Folder.Yaml), export));
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task An_export_that_names_an_omitted_stream_is_valid(string release)
    {
        await using ProcessCluster cluster = Restore(release);
        await using FileStream export = File.OpenRead(cluster.Folder.PathOf("linked.export"));
        ExportReader reader = new(export, ClusterFile.Load(cluster.Folder.Yaml).Committee);

        Assert.Equal(Describe(Create(new("linked"), 0)), Describe(reader.ReadNext()![0].Message));
        Assert.Equal(Describe(Create(new("linked"), 2)), Describe(reader.ReadNext()![0].Message));
        Assert.Null(reader.ReadNext());
        Assert.Single(reader.OutsideLinks);
        Assert.Empty(reader.Problems);
    }

    /// <summary>The parts share one cluster. They use different topics, so they can wait at the same time.</summary>
    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task The_witnesses_clients_and_gateways_keep_their_data_and_go_on(string release)
    {
        await using ProcessCluster cluster = Restore(release);
        string[] streams = await File.ReadAllLinesAsync(cluster.Folder.PathOf("streams.txt"));

        StatusFrame[] statuses = await cluster.StartWitnessesAsync();

        Assert.All(statuses, status => Assert.Equal(streams, StoredStream.ListedIn(status).Select(stream => $"{stream}")));
        await AssertReleasedStreamsContinueAsync(cluster);
        await Task.WhenAll(
            AssertCrashedGatewayNeedsNoDiskAsync(cluster),
            AssertStoppedGatewayResumesAsync(cluster),
            AssertProposalEndsAsync(cluster),
            AssertDirectoryAndJobsAreKeptAsync(cluster));
        statuses = await cluster.Folder.WhenServingAsync(cluster.Timeout);
        Assert.All(
            statuses, status => Assert.Equal((0, 0, 0), (status.EvidenceCount, status.DamagedCount, status.RepairedCount)));
    }

    private static ProcessCluster Restore(string release)
    {
        ProcessCluster cluster = new Fixture(release).Restore(Name);
        Acme.WriteKeys(cluster.Folder);
        return cluster;
    }

    /// <summary>These take turns, because both use Alice's folder.</summary>
    private static async Task AssertDirectoryAndJobsAreKeptAsync(ProcessCluster cluster)
    {
        await DirectoryChecks.AssertKeptAsync(cluster);
        await JobChecks.AssertKeptAsync(cluster);
    }

    private static async Task AssertStoppedGatewayResumesAsync(ProcessCluster cluster)
    {
        // This comes first, because the gateway uses the same client's folder.
        await MessagingDataTests.AssertLibraryDataIsKeptAsync(cluster);
        await using BftClient client = cluster.Folder.Connect();
        await using GatewayProcess gateway =
            await AmqpGateway.StartAsync(Programs.Bft, cluster.Folder, "client", cluster.Timeout);

        await MessagingDataTests.AssertGatewayStateIsKeptAsync(cluster, gateway);
        await AmqpChecks.AssertKeptAsync(gateway, hasCrashed: false, cluster.Timeout);
        List<Received> wills = await Received.ReadAsync(client, new("status"), 1, null, cluster.Timeout);
        Assert.StartsWith("offline||device|", wills[0].Message, StringComparison.Ordinal);
    }

    /// <summary>It is a second gateway, because a second start of the first would read what today's code has saved.</summary>
    private static async Task AssertCrashedGatewayNeedsNoDiskAsync(ProcessCluster cluster)
    {
        Directory.Delete(cluster.Folder.PathOf("clients/broker"), recursive: true);
        FixtureKeys.WriteClient(cluster.Folder, "broker");
        await using GatewayProcess gateway =
            await AmqpGateway.StartAsync(Programs.Bft, cluster.Folder, "broker", cluster.Timeout);

        // The state of MQTT and HTTP is only on the disk.
        await AmqpChecks.AssertKeptAsync(gateway, hasCrashed: true, cluster.Timeout);
    }

    private static async Task AssertReleasedStreamsContinueAsync(ProcessCluster cluster)
    {
        await using BftClient client = cluster.Folder.Connect();
        foreach (Topic topic in Acme.Released)
        {
            await using Publisher publisher =
                await client.OpenPublisherAsync(topic, new() { KeepJournal = false }, cluster.Timeout);
            PublishedMessage next = await publisher.PublishAsync(Create(topic, 2), cluster.Timeout);

            Assert.Equal(
                Describe(topic, 0, 3).Select(message => new Received(message, $"{next.Batch.Header.Id}", false, false)),
                await Received.ReadAsync(client, topic, 3, null, cluster.Timeout));
        }
    }

    /// <summary>The approval of witness 0 has expired, and witness 2 has cancelled. Only both together end it.</summary>
    private static async Task AssertProposalEndsAsync(ProcessCluster cluster)
    {
        string file = cluster.Folder.PathOf("change.bft");
        Votes proposal = CommitteeFiles.LoadProposal(file);
        await using BftClient client = cluster.Folder.Connect();
        CommitteeSurvey survey = await client.SurveyCommitteeAsync(cancellationToken: cluster.Timeout);
        while (survey.FateOf(proposal) != ProposalFate.Dead || survey.VoterOf(new(0)) is null)
        {
            await Task.Delay(100, cluster.Timeout);
            survey = await client.SurveyCommitteeAsync(cancellationToken: cluster.Timeout);
        }

        ApprovalTerms terms = new(CommitteeFiles.LoadExpiry(file)!.Value.ToUnixTimeMilliseconds(), IsUrgent: true);
        Assert.Equal(terms, survey.VoterOf(new(0))!.Terms);
    }
}
