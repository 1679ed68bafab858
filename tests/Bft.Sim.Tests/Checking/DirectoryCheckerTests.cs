using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Sim.Tests.Checking;

/// <summary>The checkers of the directory accept a sound history, and reject one that differs in a single fact.</summary>
public sealed class DirectoryCheckerTests
{
    private const int Admin = History.Second;

    private static readonly Slot Change = new(new StreamId(Sha256.Hash([1])), Sequence.Zero);

    private readonly History _history = new(checkers: [new SameRules(), new Revocation(), new StaysPurged()]);

    private PublicKey Client => _history.KeyOfClient(History.Publisher);

    [Theory]
    [InlineData("p@a", Admin, true)]
    [InlineData("p@b", Admin, false)]
    [InlineData("p@a", History.First, false)]
    public void D3_a_name_counts_only_from_an_admin_of_its_organisation(string name, int signer, bool isSound)
    {
        Certify(SeenRecord.Client, name, signer);

        Apply(0, new Right(Client, History.Topic, name, false, false));

        Assert.Equal(isSound ? [] : ["same-rules"], _history.Found);
    }

    [Theory]
    [InlineData(3, 2, true)]
    [InlineData(3, 3, false)]
    [InlineData(2, 0, false)]
    public void D6_a_removal_needs_n_minus_f_witnesses_and_leaves_no_quorum(int applied, int acks, bool isSound)
    {
        Certify(SeenRecord.Retired, "p@a", Admin);
        VerifiedBatch late = _history.Batch();
        Enumerable.Range(0, applied).ToList().ForEach(witness => Apply(witness));

        _history.All(checker => checker.OnChangeComplete(Admin, Change));
        _history.All(checker => checker.OnTenantSigned(History.Publisher, late));
        Enumerable.Range(0, acks).ToList().ForEach(witness => _history.Ack(witness, late));

        Assert.Equal(isSound ? [] : ["revocation"], _history.Found);
    }

    [Theory]
    [InlineData(Admin, 5, 6, true)]
    [InlineData(Admin, 5, 5, false)]
    [InlineData(Admin, 6, 7, false)]
    [InlineData(History.First, 5, 6, false)]
    public void X2_a_witness_purges_what_was_ordered_and_acks_only_above(int signer, ulong purged, ulong acked, bool isSound)
    {
        Certify(SeenRecord.Purge, History.Topic.Name, signer);
        VerifiedBatch batch = _history.Batch(incarnation: acked);
        _history.Sightings.Statement(batch.Statement.Statement.Bytes.Span);

        _history.Record(0, new PurgeRecord([new PurgeMark(History.Topic, purged)]));
        _history.Ack(0, batch);

        Assert.Equal(isSound ? [] : ["stays-purged"], _history.Found);
    }

    private void Certify(int kind, string name, int signer)
    {
        _history.Owners.Add(new("a", [_history.KeyOfClient(Admin)], [History.Topic.Name]));
        _history.Changes.Records.Add(new SeenRecord(Change, _history.KeyOfClient(signer), "a", kind, 5, name) { Key = Client });
        _history.Changes.OnRecorded(0, Change);
    }

    private void Apply(int witness, params Right[] rights)
    {
        HashSet<(Bft.Crypto.PublicKey, string)> named = new OwnRules(_history.Organisations, [Change], _history.Changes.Records).Names;
        _history.All(checker => checker.OnRules(witness, new AppliedRules(_history.Organisations, [Change], rights, named)));
    }
}
