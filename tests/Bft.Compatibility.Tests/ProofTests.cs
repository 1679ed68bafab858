using System.Text.Json;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Receipts and evidence of a released version verify with today's library and command line.</summary>
public sealed class ProofTests
{
    public ProofTests() => Ed25519.EnsureStrict();

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_library_verifies_receipts(string release)
    {
        Fixture fixture = new(release);
        int proven = fixture.Manifest.ProvenOrder;

        Assert.Equal(Describe(Orders, 0, fixture.Manifest.CertifiedOrders), await ProvenByAsync(fixture, "orders.receipt"));
        Assert.Equal(Describe(Orders, proven, proven + 1), await ProvenByAsync(fixture, "one-order.receipt"));
    }

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_command_line_verifies_receipts(string release)
    {
        Fixture fixture = new(release);

        JsonElement lines = await VerifyAsync(fixture, "lines.receipt", "--payload", "../proofs/lines.txt");
        JsonElement orders = await VerifyAsync(fixture, "orders.receipt");
        JsonElement one = await VerifyAsync(fixture, "one-order.receipt");

        Assert.True(lines.GetProperty("payloadMatches").GetBoolean());
        Assert.Equal(fixture.Manifest.CertifiedOrders, orders.GetProperty("messages").GetInt32());
        Assert.Equal(1, one.GetProperty("messages").GetInt32());
        Assert.Equal(fixture.Manifest.StreamOf(Orders.Name).Id, one.GetProperty("streams")[0].Text("stream"));
    }

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public Task Evidence_against_a_publisher_verifies(string release) =>
        AssertEvidenceAsync(new Fixture(release), "publisher", EvidenceKind.PublisherEquivocation, "faulty", "payments");

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public Task Evidence_against_a_witness_verifies(string release) =>
        AssertEvidenceAsync(new Fixture(release), "witness", EvidenceKind.WitnessEquivocation, "witness-3", Orders.Name);

    private static async Task AssertEvidenceAsync(Fixture fixture, string role, EvidenceKind kind, string name, string topic)
    {
        using Ed25519Signer offender = FixtureKeys.Signer(name);
        string stream = fixture.Manifest.StreamOf(topic).Id;
        byte[] bytes = await File.ReadAllBytesAsync(fixture.PathOf($"proofs/{role}.evidence"));
        EvidenceVerifier verifier = new(CommitteeOf(fixture), Ed25519.Instance);

        Assert.True(verifier.TryVerify(bytes, out VerifiedEvidence? proof, out RejectReason reason), $"{reason}");
        Assert.Equal((kind, offender.PublicKey, stream), (proof.Evidence.Kind, proof.Offender, proof.Slot.Stream.ToString()));

        JsonElement json = await VerifyAsync(fixture, $"{role}.evidence");
        Assert.Equal(role, json.Text("role"));
        Assert.Equal(($"{offender.PublicKey}", stream), (json.Text("offender"), json.Text("stream")));
    }

    private static async Task<List<string>> ProvenByAsync(Fixture fixture, string file)
    {
        ReceiptVerifier verifier = new(CommitteeOf(fixture), Ed25519.Instance);
        List<string> messages = [];
        foreach (Receipt receipt in await ReceiptFile.LoadAsync(fixture.PathOf($"proofs/{file}")))
        {
            Assert.True(verifier.TryVerify(receipt, out VerifiedReceipt? proof, out RejectReason reason), $"{reason}");
            Assert.Equal(fixture.Manifest.StreamOf(Orders.Name).Id, proof.Header.Id.ToString());
            messages.AddRange(proof.Messages.Select(proven => Describe(proven.Content.Message)));
        }

        return messages;
    }

    private static async Task<JsonElement> VerifyAsync(Fixture fixture, string file, params string[] options)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(10));
        string[] arguments = ["verify", $"../proofs/{file}", "--json", .. options];
        string[] output = await ChildProcess.RunAsync(Programs.Bft, fixture.PathOf("cluster"), arguments, timeout.Token);
        return Assert.Single(output.Events("verified"));
    }

    private static Committee CommitteeOf(Fixture fixture) =>
        ClusterFile.Load(fixture.PathOf("cluster/cluster.yaml")).Committee;
}
