using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Configuration.Tests;

public sealed class GroupSubjectsTests
{
    private static readonly PublicKey[] Keys =
        [.. Enumerable.Range(1, 6).Select(seed => new Ed25519Signer([.. Enumerable.Repeat((byte)seed, 32)]).PublicKey)];

    private static readonly PublicKey Admin = Keys[4];
    private static readonly Topic Jobs = new("jobs");

    private readonly List<DirectoryRecord> _records = [];

    private readonly string _yaml = NewCluster.Create(
        "c",
        new byte[32],
        [.. Enumerable.Range(0, 4).Select(i => new WitnessEntry(new WitnessIndex(i), new Uri($"https://w{i}.example:1"), Keys[i], default))],
        [new ClientEntry("listed", Keys[5])],
        ClusterLimits.Default).WithOrganisations([new("acme", [Admin], ["*"])]).ToYaml();

    public GroupSubjectsTests() => Change(edit =>
    {
        edit.SetGroup(new DirectoryGroup("mill", ["listed"]));
        edit.SetGroup(new DirectoryGroup("audit", ["listed"]));
        edit.SetTopic(new DirectoryTopic(Jobs.Name, ["*"], ["*"]) { RetainAge = TimeSpan.FromDays(1) });
    });

    private ClusterFile Cluster
    {
        get
        {
            ClusterFile file = ClusterFile.Parse(_yaml, "cluster.yaml");
            DirectoryState state = new(file.Committee.Cluster, file.Limits, Ed25519.Instance);
            Assert.All(_records, record => Assert.True(state.TryRestore(new AdminPart(Admin, "acme", 0, 0, [], [record]).Encode())));
            state.Use(file.Ownership);
            return file.With(state.Evaluate());
        }
    }

    [Fact]
    public void U1_subjects_travel_in_a_change_of_their_own_and_leave_the_list_of_consumers_plain()
    {
        DirectoryEdit edit = Change(edit => edit.KeepUntilDone("jobs", ["mill=image/#", "audit", "mill=icon"]));

        Assert.Equal([EntryKind.Subjects, EntryKind.Consumers], edit.Records.Pack(edit.Records.ToRecords()).Select(change => change.Single().Entry.Id.Kind));
        Assert.Equal(["group/audit", "group/mill"], Cluster.PolicyFor(Jobs)!.UntilDone);
        Assert.Equal(["group/audit", "group/mill=icon", "group/mill=image/#"], Cluster.RulesOf(Jobs).UntilDoneWords());
    }

    [Fact]
    public void U1_the_file_of_the_directory_keeps_the_subjects_and_a_plain_name_ends_them()
    {
        Change(edit => edit.KeepUntilDone("jobs", ["mill=image/#"]));
        string shown = DirectoryFileWriter.Write(Cluster.Directory, Cluster.Directory.Organisations[0]);

        Assert.Empty(Change(edit => edit.Apply(DirectoryFile.Parse(shown, "directory.yaml"))).Changes);
        Change(edit => edit.KeepUntilDone("jobs", ["mill"]));
        Assert.Empty(Cluster.RulesOf(Jobs).Subjects);
    }

    [Theory]
    [InlineData("listed=image", "only a group")]
    [InlineData("mill=image#", "wildcard")]
    [InlineData("mill=", "1 to")]
    [InlineData("mill=a\tb", "control character")]
    public void A_wrong_subject_is_refused(string word, string reason) => Assert.Contains(
        reason, Assert.Throws<DirectoryException>(() => Change(edit => edit.KeepUntilDone("jobs", [word]))).Message, StringComparison.Ordinal);

    [Fact]
    public void The_advice_keeps_the_other_consumers_and_first_adds_a_group_that_nobody_has_added()
    {
        Change(edit => edit.KeepUntilDone("jobs", ["mill=image/#"]));

        Assert.Null(Cluster.RulesOf(Jobs).WhyAtRisk("group/mill"));
        Assert.EndsWith(
            "`bft group add new --members listed` and then `bft topic edit jobs --until-done 'group/mill=image/#,group/new=mail'`.",
            Cluster.RulesOf(Jobs).WhyAtRisk("group/new", ["mail"]),
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_topic_that_deletes_what_its_consumers_have_finished_is_a_risk_for_any_other()
    {
        Change(edit =>
        {
            edit.SetTopic(new DirectoryTopic(Jobs.Name, ["*"], ["*"]));
            edit.KeepUntilDone("jobs", ["mill"]);
        });

        Assert.Null(Cluster.RulesOf(Jobs).WhyAtRisk("group/mill"));
        Assert.Contains("--until-done group/mill,group/audit", Cluster.RulesOf(Jobs).WhyAtRisk("group/audit"), StringComparison.Ordinal);
    }

    private DirectoryEdit Change(Action<DirectoryEdit> change)
    {
        DirectoryEdit edit = new(Cluster, Admin, Ed25519.Instance);
        change(edit);
        _records.AddRange(edit.Records.ToRecords());
        return edit;
    }
}
