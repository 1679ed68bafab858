using Bft.Configuration;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;

namespace Bft.Node.Tests.Hosting;

public sealed class RetentionPoliciesTests
{
    [Fact]
    public async Task S2_what_cluster_yaml_says_of_a_topic_holds_for_that_topic_from_when_it_is_read()
    {
        await using LocalCluster cluster = new();
        using NodeIdentity identity = NodeIdentity.Load(cluster.OptionsOf(0));
        Func<Topic, RetentionPolicy> policy = topic => new RetentionPolicies(new BatchStore()).PolicyOf(identity.Cluster, topic);
        Assert.Equal(RetentionPolicy.KeepAll with { Bytes = 2500 }, policy(new Topic("short")));

        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml.Replace("retainBytes: 2500", "retainBytes: 2500\n    retainAge: 1h\n    retainHistoryAge: 2d", StringComparison.Ordinal));
        identity.Reload(cluster.OptionsOf(0));

        Assert.Equal(new RetentionPolicy { Bytes = 2500, Age = TimeSpan.FromHours(1), HistoryAge = TimeSpan.FromDays(2) }, policy(new Topic("short")));
        Assert.Equal(RetentionPolicy.KeepAll, policy(new Topic("orders")));
        Assert.Equal(RetentionPolicy.KeepAll, policy(new Topic("covered by no policy")));
    }
}
