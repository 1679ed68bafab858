using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receipts;

namespace Bft.Client;

/// <summary>H4: gives the verdict on an export or a file of receipts, offline, as `bft verify` does.</summary>
/// <remarks>Its properties say what the caller expects. It has no state, clock or network, and holds one batch at a time.</remarks>
public sealed class ProofVerifier
{
    private readonly Committee _committee;
    private readonly ISignatureScheme _scheme;
    private readonly ClusterFile? _owners;

    /// <summary>Creates a verifier, after the self-test of the signature library.</summary>
    /// <param name="cluster">All that it trusts. Add the directory with <see cref="ClientDirectory.ReadExport"/>.</param>
    /// <exception cref="CryptoLibraryException">libsodium cannot be loaded, or failed the self-test.</exception>
    public ProofVerifier(ClusterFile cluster)
        : this((cluster ?? throw new ArgumentNullException(nameof(cluster))).Committee, Ed25519.Instance, cluster) => Ed25519.EnsureStrict();

    /// <summary>Without the topics' owners, it believes only the expected order, and the one that heads state.</summary>
    internal ProofVerifier(Committee committee, ISignatureScheme scheme, ClusterFile? owners = null)
    {
        _committee = committee;
        _scheme = scheme;
        _owners = owners;
    }

    /// <summary>The topic that the file must be of. The default is any.</summary>
    public string? Topic { get; init; }

    /// <summary>The only keys whose messages the file may have. The default is any that the witnesses have let publish.</summary>
    public IReadOnlyCollection<PublicKey>? Publishers { get; init; }

    /// <summary>The id of the order in which each batch must have a position. The default is none, or the one of the topic's owner.</summary>
    public Digest? Order { get; init; }

    /// <summary>Gets each batch of an export that is certified and expected. The file may still turn out to be invalid.</summary>
    public Action<DeliveredBatch>? OnBatch { get; init; }

    /// <summary>The same for each receipt.</summary>
    public Action<VerifiedReceipt>? OnReceipt { get; init; }

    /// <summary>Reads a file once, from its present position. A bad file gets a verdict, and causes no exception.</summary>
    public ProofVerdict Verify(Stream file) => Verify(file, OnBatch, OnReceipt);

    /// <summary>Verifies exports or receipts, and says which of two of their messages came first.</summary>
    /// <param name="files">Each is read once, from its present position.</param>
    /// <param name="one">A message as `bft` prints it, such as an <see cref="OrderPosition"/> or a <see cref="MessagePosition"/>.</param>
    /// <param name="other">The second message.</param>
    /// <exception cref="ArgumentException">There is no file, or a name has no such form.</exception>
    public Precedence WhichCameFirst(IReadOnlyList<Stream> files, string one, string other) => WhichCameFirst(
        files,
        [
            MessageName.Parse(one) ?? throw new ArgumentException(MessageName.Advice, nameof(one)),
            MessageName.Parse(other) ?? throw new ArgumentException(MessageName.Advice, nameof(other)),
        ]);

    /// <summary>Answers the same question for files that have exactly two messages, as two receipts do.</summary>
    /// <exception cref="ArgumentException">There is no file.</exception>
    public Precedence WhichCameFirst(IReadOnlyList<Stream> files) => WhichCameFirst(files, []);

    private static ProofVerdict Invalid(ExportProblemKind kind, long offset, string why) =>
        ProofVerdict.Of([new ExportProblem(kind, null, offset, char.ToUpperInvariant(why[0]) + why[1..])]);

    private Precedence WhichCameFirst(IReadOnlyList<Stream> files, MessageName[] names)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentOutOfRangeException.ThrowIfZero(files.Count, nameof(files));
        PairSearch search = new(names, _owners);
        List<ProofVerdict> verdicts = [];
        foreach ((int index, Stream file) in files.Index())
        {
            ProofVerdict verdict = Verify(
                file, OnBatch + (batch => search.Add(index, batch)), OnReceipt + (receipt => search.Add(index, receipt)));
            verdicts.Add(verdict);
            if (verdict.Kind == VerdictKind.Invalid)
            {
                break;
            }
        }

        Precedence? answer = verdicts[^1].Kind == VerdictKind.Invalid
            ? Precedence.NotProven("invalid", verdicts[^1].Summary)
            : search.FindProblem();
        if (answer is null)
        {
            answer = new PrecedenceRules(search, verdicts, _owners, expectsOrder: Order is not null).Judge();
            answer.Messages = search.Found;
        }

        answer.Verdicts = verdicts;
        return answer;
    }

    private ProofVerdict Verify(Stream file, Action<DeliveredBatch>? onBatch, Action<VerifiedReceipt>? onReceipt)
    {
        ArgumentNullException.ThrowIfNull(file);
        using PeekedStream peeked = new(file, ExportFormat.Magic.Length);
        return ExportReader.IsExport(peeked.Start) ? VerifyExport(peeked, onBatch) : VerifyReceipts(peeked, onReceipt);
    }

    private ProofVerdict VerifyExport(Stream file, Action<DeliveredBatch>? onBatch)
    {
        ExportReader reader = new(file, _committee, _scheme);
        while (reader.ReadNext() is { } batch)
        {
            if (reader.Problems.Count > 0)
            {
                continue;
            }

            if (WhyUnexpected(batch.Header, reader.Order?.Order) is { } unexpected)
            {
                return Invalid(ExportProblemKind.Unexpected, reader.RecordAt, unexpected);
            }

            onBatch?.Invoke(batch);
        }

        if (reader.Problems.Count > 0)
        {
            return ProofVerdict.Of(reader.Problems);
        }

        // An empty export has met no expectation yet.
        ExportFacts facts = reader.Facts;
        if (facts.Streams is [] && (WhyNot(facts.Topic) ?? WhyNot(order: null)) is { } why)
        {
            return Invalid(ExportProblemKind.Unexpected, 0, why);
        }

        if (!facts.IsOrderConfirmed && WhyNotOwners(facts.Topic, facts.Order?.Order) is { } foreign)
        {
            return Invalid(ExportProblemKind.Unexpected, 0, foreign);
        }

        ProofVerdict verdict = facts.Judge(_owners);
        verdict.Export = reader;
        return verdict;
    }

    private ProofVerdict VerifyReceipts(Stream file, Action<VerifiedReceipt>? onReceipt)
    {
        ReceiptReader reader = new(file, _committee, _scheme);
        HashSet<Topic> topics = []; // bound: the certified batches in the file
        long messages = 0;
        bool hasHeads = true;
        while (true)
        {
            VerifiedReceipt? receipt;
            try
            {
                receipt = reader.ReadNext();
            }
            catch (InvalidDataException damage)
            {
                return Invalid(ExportProblemKind.Damaged, reader.Offset, damage.Message);
            }

            if (receipt is null)
            {
                break;
            }

            if ((WhyUnexpected(receipt.Header, receipt.Order) ?? WhyNotOwners(receipt.Header.Topic, receipt.Order)) is { } unexpected)
            {
                return Invalid(ExportProblemKind.Unexpected, reader.Offset, unexpected);
            }

            topics.Add(receipt.Header.Topic);
            messages += receipt.Messages.Count;
            hasHeads &= receipt.ExistedByMs is not null;
            onReceipt?.Invoke(receipt);
        }

        if (topics.Count == 0)
        {
            return Invalid(ExportProblemKind.Damaged, 0, "The file is empty.");
        }

        string where = topics.Count == 1 ? $"the topic {ProofWords.Name(topics.Single())}" : ProofWords.Count(topics.Count, "topic");
        string doubt = hasHeads ? "" : $" Without a timestamp, it does not show that other readers ever get {(messages == 1 ? "it" : "them")}.";
        return new ProofVerdict(VerdictKind.Valid, $"Valid receipt for {ProofWords.Count(messages, "message")} in {where}.{doubt}");
    }

    private string? WhyUnexpected(StreamHeader stream, VerifiedOrder? order) =>
        WhyNot(stream.Topic) ?? WhyNot(stream.Publisher) ?? WhyNot(order);

    private string? WhyNot(Topic topic) =>
        Topic is null || Topic == topic.Name ? null : $"The file is of the topic {ProofWords.Name(topic)}, and not of the expected one.";

    private string? WhyNot(PublicKey publisher) =>
        Publishers?.Contains(publisher) == false ? $"The file has messages of the key {publisher}, which is not an expected publisher." : null;

    private string? WhyNot(VerifiedOrder? order)
    {
        if (Order is null || Order == order?.Id)
        {
            return null;
        }

        return order is null
            ? "The file, or a part of it, proves no position in an order."
            : $"The file has positions in the order {order.Id}, and not in {Order}.";
    }

    /// <summary>O10: anybody can begin an order, so the caller, the directory or an admin's key must vouch for it, if no heads do.</summary>
    private string? WhyNotOwners(Topic topic, VerifiedOrder? order)
    {
        if (order is null || Order is not null)
        {
            return null;
        }

        // The directory's own word wins over an admin's signature, because the owner can sign any number of orders.
        if (_owners?.Directory.OrderHistory.Of(topic.Name) is [_, ..] begun)
        {
            return begun.Contains(order.Id) ? null : $"The file has positions in the order {order.Id}, which the directory has never named.";
        }

        return _owners?.Directory.ManagedBy(order.Admin) is { } managed && managed == _owners.Directory.OwnerOf(topic)
            ? null
            : $"The file has positions in the order {order.Id}, which no admin of the topic's owner in cluster.yaml has begun. "
                + "If you know that id from `bft order status`, pass it as the expected order (--order).";
    }
}
