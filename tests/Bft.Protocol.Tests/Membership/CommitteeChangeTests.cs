using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Roles;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Membership;

public sealed class CommitteeChangeTests : IDisposable
{
    private readonly TestCluster _cluster = new();

    private Committee First => _cluster.Committee;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void E1_a_change_needs_a_quorum_of_confirmations_from_the_committee_before_it()
    {
        CommitteeChange change = Change(First, 0, 1, 2, 4);

        Assert.Equal(RejectReason.UnderQuorum, WhyNot(First, Signed(change, VoteKind.Confirmation, 1, 0, 1)));
        Assert.Equal(RejectReason.UnderQuorum, WhyNot(First, Signed(change, VoteKind.Approval, 1, 0, 1, 2)));
        Assert.Equal(RejectReason.UnknownWitness, WhyNot(First, Signed(change, VoteKind.Confirmation, 1, 0, 1, 4)));
        Assert.Equal(RejectReason.BadSignature, WhyNot(First, Signed(change, VoteKind.Confirmation, 1, 0, 1, 2) with { Attempt = 2 }));
        Committee second = After(First, 0, 1, 2, 4);
        Assert.Equal([0, 1, 2, 4], second.Members.Select(member => member.Value));
        Assert.Same(First, second.At(Epoch.Zero));
        Assert.Equal(RejectReason.OtherCommittee, WhyNot(second, Signed(Change(First, 0, 1, 2, 5), VoteKind.Confirmation, 2, 0, 1, 2)));
    }

    [Fact]
    public void E1_no_changed_or_missing_byte_of_a_chain_gives_the_last_committee()
    {
        byte[] chain = After(After(First, 0, 1, 2, 4), 1, 2, 4, 5).Chain.ToArray();
        Assert.True(First.TryFollow(chain, Ed25519.Instance, out Committee? whole, out _) && whole.Epoch.Value == 2);

        for (int at = 0; at < chain.Length; at++)
        {
            byte[] changed = [.. chain];
            changed[at] ^= (byte)(1 << (at % 8));
            Assert.False(First.TryFollow(changed, Ed25519.Instance, out _, out _), $"byte {at}");
            Assert.False(First.TryFollow(chain.AsSpan(0, at), Ed25519.Instance, out Committee? cut, out _) && cut.Epoch.Value == 2, $"length {at}");
        }
    }

    [Fact]
    public void E1_an_index_or_a_key_that_has_left_never_returns()
    {
        Committee second = After(First, 0, 1, 2, 4);
        CommitteeMember[] staying = [.. second.Change!.Members];

        Assert.Contains("is or was the key", CommitteeChange.Create(second, [.. staying, Member(3) with { Index = new(5) }]).WhyNotAfter(second), StringComparison.Ordinal);
        Assert.Contains("has left", CommitteeChange.Create(second, [.. staying, Member(5) with { Index = new(3) }]).WhyNotAfter(second), StringComparison.Ordinal);
    }

    [Fact]
    public void E2_an_approval_is_shown_only_once_it_is_durable_and_binds_after_a_restart()
    {
        TestWitness witness = new(_cluster);
        Assert.Null(Approve(witness, Change(First, 0, 1, 2, 4), 1));
        Assert.Empty(witness.Role.Report.Votes);

        witness.Flush();
        witness.Restart(hasCheckpoint: true);

        Assert.Single(witness.Role.Report.Votes);
        Assert.Contains("already voted", Approve(witness, Change(First, 0, 1, 2, 5), 1), StringComparison.Ordinal);
        Assert.Contains("far above", Approve(witness, Change(First, 0, 1, 2, 5), 101), StringComparison.Ordinal);
        Assert.Null(Approve(witness, Change(First, 0, 1, 2, 5), 2));
    }

    [Fact]
    public void E3_a_member_that_has_confirmed_approves_no_other_change_without_a_later_quorum()
    {
        (CommitteeChange one, CommitteeChange other) = (Change(First, 0, 1, 2, 4), Change(First, 0, 1, 2, 5));
        TestWitness witness = new(_cluster);

        Assert.Null(Approve(witness, one, 1));
        Show(witness, Signed(one, VoteKind.Approval, 1, 1, 2, 3));
        Assert.Contains(witness.Role.Report.Votes, votes => votes.Kind == VoteKind.Confirmation);
        Assert.Contains("confirmed another change", Approve(witness, other, 2), StringComparison.Ordinal);

        Show(witness, Signed(other, VoteKind.Approval, 2, 1, 2, 3));
        Show(witness, Signed(other, VoteKind.Confirmation, 2, 1, 2));
        Assert.Equal(other.Digest, witness.Role.Committee.Change?.Digest);
    }

    [Fact]
    public void E4_a_follower_stores_what_is_certified_and_acks_nothing()
    {
        using Ed25519Signer key = TestCluster.SignerOf('w', 4);
        WitnessRole follower = new(First, new WitnessIndex(4), key, NodeLimits.Default);
        WitnessEffects effects = new();
        TestStream stream = _cluster.Stream();
        follower.Start(new Run(1), effects);

        follower.OnCertificate(_cluster.Certify(stream.Append().Reference), [], effects);
        follower.OnBatch(stream[0], effects);
        follower.OnBatch(stream.Append(), effects);
        follower.OnSealed(new Mark(1));
        follower.OnDurable(new Mark(1), effects);

        Assert.Equal(stream[0].Reference, Assert.Single(effects.StoredTips).Certificate.Batch);
        Assert.Empty(effects.PeerAcks);
    }

    [Fact]
    public void E5_an_inventory_of_100_000_streams_names_each_once()
    {
        const int Streams = 100_000;
        WitnessRole role = new(First, new WitnessIndex(0), _cluster.SignerOf(new WitnessIndex(0)), NodeLimits.Default);
        StreamHeader model = _cluster.Stream().Header;
        for (ulong i = 0; i < Streams; i++)
        {
            StreamHeader header = new(model.Cluster, model.Publisher, model.Topic, new Incarnation(i, 0));
            role.Memory.RestoreStream(header, new BatchRef(header.Id, Sequence.Zero, header.Id.Digest), isTipSigned: true);
        }

        role.Start(new Run(1), new WitnessEffects());
        role.Changes.OnCommittee(After(First, 0, 1, 2, 4), new WitnessEffects());
        List<BatchRef> tips = [];
        for (InventoryCursor? cursor = new(new Epoch(1), 7); cursor is { } from;)
        {
            Assert.True(CommitteeMessage.TryParse(First.Cluster, role.Changes.PageFor(new InventoryRequest(from))!.Encode(), out CommitteeMessage? page));
            tips.AddRange(((InventoryPage)page).Tips);
            cursor = ((InventoryPage)page).Next;
        }

        Assert.Equal((Streams, Streams), (tips.Count, tips.Distinct().Count()));
    }

    [Fact]
    public void E4_a_survey_says_why_each_proposed_member_is_not_ready()
    {
        Votes proposal = Votes.Propose(Change(First, 0, 1, 2, 3, 4, 5, 6), 1);
        Dictionary<WitnessIndex, CommitteeReport> reports = Enumerable.Range(0, 6).ToDictionary(index => new WitnessIndex(index), index =>
            new CommitteeReport(default, default, default, default, 0, [Signed(proposal.Change, VoteKind.Possession, 1, index == 5 ? 6 : index)])
            {
                StoredBatches = index switch { 3 => long.MaxValue, 4 => 8, _ => 10 },
            });
        CommitteeSurvey survey = new(First, reports, Ed25519.Instance);

        Assert.Equal([MemberReadiness.Ready, MemberReadiness.Behind, MemberReadiness.NoKey, MemberReadiness.NoAnswer], survey.ReadinessOf(proposal).Members.Values.Skip(3));
        Assert.False(survey.ReadinessOf(proposal).Allows(isUrgent: true));
        Assert.True(survey.ReadinessOf(proposal, earlierStoredBatches: 8).Allows(isUrgent: true));
        Assert.False(survey.ReadinessOf(proposal, earlierStoredBatches: 8).Allows(isUrgent: false));
    }

    [Theory]
    [InlineData(true, 3, 2, false)]
    [InlineData(true, 3, 3, true)]
    [InlineData(false, 2, 0, false)]
    [InlineData(false, 3, 0, true)]
    public void E11_a_leaver_may_go_when_n_minus_f_members_have_released_it_or_have_taken_over_while_it_is_silent(bool answers, int takenOver, int released, bool mayGo)
    {
        Committee second = After(First, 0, 1, 2, 4);
        WitnessIndex leaver = new(3);
        Dictionary<WitnessIndex, CommitteeReport> reports = second.Members.Index().ToDictionary(member => member.Item, member => new CommitteeReport(
            second.Epoch, member.Index < takenOver ? second.Epoch : Epoch.Zero, member.Index < released ? WitnessSet.Empty.With(leaver) : default, default, 0, []));
        if (answers)
        {
            // The leaver's own word does not count.
            reports[leaver] = new CommitteeReport(second.Epoch, second.Epoch, WitnessSet.Empty.With(leaver), default, 0, []);
        }

        CommitteeSurvey survey = new(second, reports, Ed25519.Instance);

        Assert.Equal(mayGo, survey.MaySwitchOff(leaver));
        Assert.Equal(mayGo ? [] : [leaver], survey.NeededLeavers);
    }

    [Fact]
    public void A_changed_committee_message_is_refused_or_encodes_as_it_came()
    {
        Votes votes = Signed(Change(First, 0, 1, 2, 4), VoteKind.Approval, 1, 0, 2);
        TestStream stream = _cluster.Stream();
        BatchRef[] batches = [stream.Append().Reference];
        InventoryCursor cursor = new(new Epoch(1), 7, batches[0]);
        CommitteeMessage[] messages =
        [
            new VotesMessage([votes, votes]), new InventoryRequest(cursor), new InventoryPage(cursor, cursor, new Run(1), default, batches, batches, [stream.Header]),
            new BatchQuestion(batches), new BatchAnswer(batches), new ReportRequest(votes), new ApprovalRequest(votes),
            new CancelRequest(votes), new ReadinessAnswer(votes, 5, 6),
            new CommitteeReport(new Epoch(1), default, First.Set, First.Set, 3, [votes]),
        ];
        foreach (byte[] bytes in messages.Select(message => message.Encode()))
        {
            Assert.True(CommitteeMessage.TryParse(First.Cluster, bytes, out _));
            for (int bit = 0; bit < 8 * bytes.Length; bit++)
            {
                byte[] changed = [.. bytes];
                changed[bit / 8] ^= (byte)(1 << (bit % 8));
                foreach (byte[] input in new[] { changed, bytes[..(bit / 8)] })
                {
                    // A report's counts saturate, and its text is repaired.
                    Assert.True(!CommitteeMessage.TryParse(First.Cluster, input, out CommitteeMessage? parsed) || parsed is CommitteeReport || parsed.Encode().SequenceEqual(input));
                }
            }
        }
    }

    [Fact]
    public void A_receipt_and_evidence_of_a_later_epoch_verify_with_the_first_committee()
    {
        Committee third = After(After(First, 0, 1, 2, 4), 4, 5, 6, 7);
        TestStream stream = _cluster.Stream();
        VerifiedBatch batch = stream.Append();
        AckVerifier acks = new(third, Ed25519.Instance, 8);
        QuorumCertificate signed = new(batch.Reference, third.Epoch, [.. third.Members.Take(3).Select(member => CertificateEntry.From(Ack(member, batch)))]);
        Assert.True(acks.TryVerify(signed, out VerifiedCertificate? certificate, out _));
        Assert.True(CertifiedRange.TryVerify(_cluster.Batches, certificate, [SignedStatement.From(batch.Statement)], out CertifiedRange? range, out _));
        Receipt receipt = Receipt.Create(batch, range, First.Limits);
        WitnessEquivocation twice = new(new(Ack(new(5), batch).ToBundle(), []), new(Ack(new(5), stream.Batch(0, default, "other")).ToBundle(), []));
        Assert.True(new EvidenceVerifier(third, Ed25519.Instance).TryVerify(twice, out VerifiedEvidence? held, out _));

        Assert.True(new ReceiptVerifier(First, Ed25519.Instance).TryVerify(receipt.Encode(), out _, out _));
        Assert.False(new ReceiptVerifier(First, Ed25519.Instance).TryVerify(receipt with { Changes = default }, out _, out _));
        Assert.False(new ReceiptVerifier(After(First, 0, 1, 2, 5), Ed25519.Instance).TryVerify(receipt, out _, out _));
        Assert.True(Evidence.TryParse(First.Cluster, held.Evidence.Encode(), out Evidence? read));
        Assert.True(new EvidenceVerifier(First, Ed25519.Instance).TryVerify(read, out VerifiedEvidence? proven, out _));
        Assert.Equal(Member(5).Key, proven.Offender);

        VerifiedAck Ack(WitnessIndex member, VerifiedBatch acked)
        {
            using Ed25519Signer key = TestCluster.SignerOf('w', member.Value);
            AckStatement claim = new(acked.Reference, Sequence.Zero);
            MerkleTree tree = new([claim.LeafHash(First.Cluster, third.Epoch)]);
            AckRootStatement root = new(First.Cluster, third.Epoch, member, new Run(1), new Mark(1), 1, tree.Root);
            Assert.True(acks.TryVerify(new AckBundle(root, root.Sign(key), [new AckLeaf(claim, 0, tree.PathOf(0))]), out VerifiedAck[]? verified, out _));
            return verified[0];
        }
    }

    private static CommitteeMember Member(int index)
    {
        using Ed25519Signer key = TestCluster.SignerOf('w', index);
        return new CommitteeMember(new WitnessIndex(index), key.PublicKey, $"https://w{index}:7400", default);
    }

    private static CommitteeChange Change(Committee present, params int[] members) => CommitteeChange.Create(present, members.Select(Member));

    private static Votes Signed(CommitteeChange change, VoteKind kind, uint attempt, params int[] voters)
    {
        Votes votes = new(change, kind, attempt, []);
        return votes with { Signatures = [.. voters.Select(SignatureOf)] };

        (WitnessIndex, Signature) SignatureOf(int voter)
        {
            using Ed25519Signer key = TestCluster.SignerOf('w', voter);
            return votes.SignedBy(new WitnessIndex(voter), key).Signatures[0];
        }
    }

    private static Committee After(Committee present, params int[] members)
    {
        Votes proof = Signed(Change(present, members), VoteKind.Confirmation, 1, [.. present.Members.Select(member => member.Value)]);
        Assert.True(present.TryFollow(proof.Encode(), Ed25519.Instance, out Committee? next, out _));
        return next;
    }

    private static RejectReason WhyNot(Committee present, Votes proof) =>
        present.TryFollow(proof.Encode(), Ed25519.Instance, out _, out RejectReason reason) ? RejectReason.None : reason;

    private static string? Approve(TestWitness witness, CommitteeChange change, uint attempt)
    {
        string? refusal = null;
        witness.Do((role, effects) => refusal = role.Changes.Approve(Votes.Propose(change, attempt), effects));
        return refusal;
    }

    private void Show(TestWitness witness, Votes votes)
    {
        Assert.True(votes.TryVerify(First, Ed25519.Instance, out VerifiedVotes? verified, out _));
        witness.Do((role, effects) => role.Changes.OnVotes([verified], effects));
        witness.Flush();
    }
}
