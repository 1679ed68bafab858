using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Client.Tests;

[Trait("Category", "CI")]
public sealed class PurgeConsentTests : DirectoryCluster
{
    private const string Orders = "acme/orders";

    private BftClient Listed => field ??= Cluster.Connect("listed");

    private static ulong NowMs => (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    [Fact]
    public async Task X1_a_purge_without_the_consent_of_a_quorum_deletes_nothing_and_is_reported()
    {
        await PublishAsync(Listed, Orders, "kept");
        DirectoryChange agreed = await AgreeAsync(Acme, NowMs);
        PurgeConsent consent = agreed.Consent!;
        DirectoryChange[] invalid =
        [
            agreed with { Consent = null },
            agreed with { Consent = consent with { Signatures = [.. consent.Signatures.Skip(1)] } },
            agreed with { Consent = consent with { Signatures = [.. consent.Signatures.Skip(1), consent.Signatures[1]] } },
            agreed with { Consent = consent with { Epoch = new Epoch(1) } },
            agreed with { Records = [agreed.Records[0] with { Version = agreed.Records[0].Version - 1 }] },
        ];

        foreach (DirectoryChange change in invalid)
        {
            await PublishRawAsync(Acme, change);
        }

        await UntilAsync(async () => (await Acme.Directory.ReadLogAsync(Token))
            .Count(one => one.Problem == "The witnesses have not agreed to this purge.") == invalid.Length);
        await OpenAsync("acme/other");
        Assert.Equal(["kept"], await ReadAsync(Listed, Orders));
    }

    [Fact]
    public async Task X1_witnesses_do_not_consent_to_another_organisation_or_to_a_distant_counter()
    {
        await Assert.ThrowsAsync<TooFewAnswersException>(() => AgreeAsync(Globex, NowMs));
        await Assert.ThrowsAsync<TooFewAnswersException>(() => AskAsync(Acme, NowMs + (26 * 3_600_000)));
        await Assert.ThrowsAnyAsync<PublishRefusedException>(() => CloseAsync(Orders, NowMs + (26 * 3_600_000)));
    }

    [Fact]
    public async Task X1_a_consent_is_useless_once_the_topic_has_another_owner()
    {
        DirectoryChange saved = await AgreeAsync(Acme, NowMs);

        await RestartAsync(text => text.Replace("acme/*", "other/*", StringComparison.Ordinal));

        await Assert.ThrowsAnyAsync<PublishRefusedException>(() => PublishRawAsync(Acme, saved));
    }

    [Fact]
    public async Task X3_a_purge_that_counts_at_one_witness_reaches_all()
    {
        await PublishAsync(Listed, Orders, "old");
        DirectoryChange agreed = await AgreeAsync(Acme, NowMs);
        string yaml = await File.ReadAllTextAsync(Cluster.ClusterFilePath, Token);
        await RestartAsync(text => text.Replace("name: \"acme\"", "name: \"renamed\"", StringComparison.Ordinal));
        await PublishRawAsync(Acme, agreed);
        await UntilAsync(async () => await HoldersAsync() == 4);

        await Cluster.StopWitnessAsync(0);
        await File.WriteAllTextAsync(Cluster.ClusterFilePath, yaml, Token);
        await Cluster.StartWitnessAsync(0, Token);

        await UntilAsync(async () => await HoldersAsync() == 0);
        Assert.Empty(await ReadAsync(Listed, Orders));

        async Task<int> HoldersAsync() => (await Listed.GetStatusAsync(Token))
            .Count(one => one.Status?.Streams.Any(stream => stream.Topic == new Topic(Orders)) != false);
    }

    [Fact]
    public async Task X1_witnesses_consent_only_up_to_the_closing_of_the_topic()
    {
        ulong closed = NowMs;
        await AgreeAsync(Acme, closed);

        await Assert.ThrowsAsync<TooFewAnswersException>(() => AskAsync(Acme, closed + 1));
    }

    private async Task<DirectoryChange> AgreeAsync(BftClient admin, ulong counter)
    {
        await CloseAsync(Orders, counter);
        return await AskAsync(admin, counter);
    }

    private async Task<DirectoryChange> AskAsync(BftClient admin, ulong counter)
    {
        DirectoryEdit edit = await admin.Directory.EditAsync(Token);
        List<DirectoryRecord> purges = [new(new TopicPurge(Orders), counter)];
        return new DirectoryChange(edit.Organisation.Name, 0, purges)
        {
            Consent = await DirectoryCalls.CollectConsentAsync(admin.Committees, edit, purges, Token),
        };
    }
}
