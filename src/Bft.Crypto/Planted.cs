#if PLANTED
namespace Bft.Crypto;

/// <summary>A bug that is compiled into the <c>Planted</c> configuration, and bites only while it is active.</summary>
/// <param name="Name">As it stands in the code and on the command line.</param>
/// <param name="What">What is wrong then.</param>
public sealed record PlantedBug(string Name, string What);

/// <summary>Known bugs: the simulator proves itself by finding each. No other configuration has this type.</summary>
public static class Planted
{
    /// <summary>The bug that bites on this thread; null for none.</summary>
    [ThreadStatic]
    private static string? _active;

    /// <summary>In the order of the rules that they break.</summary>
    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("quorum-2f", "a quorum is 2f"),
        new("quorum-2f1", "a quorum is 2f + 1 for every n"),
        new("signer-uniqueness", "one witness counts twice in a certificate"),
        new("duplicates-counted", "a repeated ack counts again at assembly"),
        new("last-ack-wins", "a witness's later ack replaces its first in the collector"),
        new("ack-before-flush", "acks are signed when their commit is sealed, not when it is durable"),
        new("ack-table-in-memory", "acks are not restored from the journal"),
        new("skip-bad-record", "recovery takes a damaged commit for the end, or for a whole one, and goes on"),
        new("flush-error-ignored", "a flush that failed counts as done"),
        new("epoch-unsigned", "an ack's signature does not cover its epoch, and any epoch is taken"),
        new("topic-unsigned", "a stream's id covers neither topic nor cluster"),
        new("body-unchecked", "a body is not compared with its statement"),
        new("sequence-off-by-one", "a batch is acked one slot too early"),
        new("delivered-set-lost", "a cursor is forgotten at a restart"),
        new("certificate-not-passed-on", "nobody hands certificates to witnesses that lag"),
        new("fetch-one-peer", "a fetch asks one peer for ever"),
        new("future-unbounded", "any slot is held, however far ahead, and any number of bytes"),
        new("accuse-two-signatures", "two signatures over one statement are evidence"),
        new("sequence-reused", "a publisher's journal is not restored"),
        new("base-too-low", "an ack claims slots where another batch was acked"),
        new("ack-leaves-hole", "an ack may leave a lower slot uncovered"),
        new("tip-before-durable", "a tip is shown when its certificate is recorded, not when it is durable"),
        new("acks-not-exchanged", "a witness's acks go to the publisher only"),
        new("retention-forgets-acks", "the highest acked slot is forgotten with what is replayed"),
        new("link-unchecked", "a batch with a link is acked before the link's target is stored"),
        new("start-asks-nobody", "a start does not wait for what its peers hold of it"),
        new("forgotten-acked", "a witness that knows that it lost its memory acks all the same"),
        new("proven-acked", "there are fresh acks for a publisher that is proven faulty"),
        new("retired-acked", "a retired incarnation may join again"),
        new("release-granted-twice", "a witness grants a release to every claim"),
        new("release-grant-not-recorded", "a witness forgets its grants in a restart"),
        new("release-withdrawn-by-anybody", "one run's withdrawal frees the grant of another"),
        new("release-won-without-quorum", "a run continues a stream with f + 1 grants"),
        new("release-with-open-batch", "a run releases its stream although a batch is not certified"),
        new("release-not-verified", "a run claims a release without checking its signature"),
        new("release-out-of-order", "a run continues a lower stream although no other run is open"),
        new("late-ack-drops-bundle", "a witness drops a bundle whose first ack is for a certified slot"),
        new("bad-ack-ends-bundle", "a publisher stops reading a bundle at the first ack that it has no use for"),
        new("bad-original-ends-standing", "a publisher stops reading a standing at its first worthless original"),
        new("unknown-acks-one-quota", "all witnesses share one quota of acks for unknown streams"),
        new("hand-overs-one-quota", "all clients share one quota of pending hand-overs"),
        new("oldest-stream-displaced", "the stream that has held batches longest makes room, and not the one that holds most"),
        new("tips-take-no-turns", "a receiver verifies all waiting tips of one witness before those of the next"),
        new("tiering-trusts-upload", "an upload is not verified"),
        new("tiering-evicts-unrecorded", "a local segment is deleted before its upload is recorded durably"),
        new("tiering-evicts-unchecked", "a local segment is deleted without asking whether its object is still there"),
        new("tiering-pins-nothing", "the tips of idle streams leave the disk with their segments"),
        new("change-uncertified", "a change of committee counts without a quorum of confirmations"),
        new("vote-forgotten", "a member's votes are not restored from the journal"),
        new("selection-may-stop-short", "a receiver accepts a selection that lacks its last matching chunks"),
        new("selection-chunk-unproven", "a receiver does not check a selected chunk against the body's root"),
        new("filter-matches-prefix", "a subject pattern matches subjects with further levels"),
        new("listing-trusts-one-witness", "a stream exists if one listing names it"),
        new("start-trusts-one-listing", "reading starts at the highest slot that any listing names"),
        new("tail-stops-early", "a search for the tail gives up after its second try"),
        new("end-ignores-single-tips", "the end is what f + 1 lists reach, whatever one witness proves"),
        new("end-trusts-single-tips", "the end is the highest tip that any witness shows"),
        new("end-waits-for-any-tip", "a search for the end waits for ever for a tip that is not served"),
        new("vote-twice", "a member approves two changes in one attempt"),
        new("vote-before-take-over", "a member approves a change before it has taken over from the last"),
        new("vote-unbound", "a member that has confirmed a change approves another"),
        new("approval-never-expires", "a member confirms after its approval has expired"),
        new("expiry-forgotten", "a restart forgets expiries and cancellations"),
        new("cancel-ignored", "a member confirms in an attempt that it has ended"),
        new("confirms-unready", "a member confirms a change without checking that its newcomers are ready"),
        new("bystander-confirms-first", "a member that did not approve confirms before a correct member has"),
        new("one-member-cancels", "a member ends an attempt because one other member says that it has"),
        new("one-member-makes-urgent", "a member treats a change as urgent because one other member says so"),
        new("dropped-change-binds", "operators must repeat a change that a quorum approved and no correct member confirmed"),
        new("leaver-off-early", "a leaver is switched off when one member has released it"),
        new("forged-vote-spoils-others", "genuine votes are dropped when a forged one comes with them"),
        new("votes-pile-up", "a member keeps the votes that later ones of the same voter have replaced"),
        new("follower-acks", "a follower acts as if it were a member"),
        new("closing-forgotten", "a restart reopens a closed epoch"),
        new("acks-before-take-over", "a member acks in a stream that it has not taken over"),
        new("open-batches-not-kept", "a take-over ignores the batches that were acked and not certified"),
        new("acks-forgotten", "a retired stream without a certificate is forgotten, with its acks"),
        new("retired-never-finished", "a retired incarnation gets no ack even if f + 1 have acked its batch"),
        new("retention-deletes-only-copy", "retention deletes bodies before a quorum stores them"),
        new("inventory-bars-streams", "a member bars the incarnations that an inventory calls retired"),
        new("retired-bars-live-streams", "a change bars all incarnations up to the highest retired one"),
        new("long-inventory-refused", "an inventory with too many entries is never read to its end"),
        new("padding-unbounded", "a member keeps whatever an inventory names, without a limit"),
        new("lost-body-stops-take-over", "one batch whose body nobody can give keeps a member from taking over"),
        new("deleted-history-unconfirmed", "history of an earlier epoch that only one member retains cannot be read"),
        new("ancestry-unchecked", "statements confirm an earlier batch although they do not follow from it"),
        new("newcomers-count-as-old", "the inventories of newcomers count towards the old committee's quorum"),
        new("contradicted-ack-renewed", "an old ack is renewed although another batch is kept in its slot"),
        new("acks-not-renewed", "old acks are not signed again in the new epoch"),
        new("witness-trusts-old-certificates", "a witness believes any certificate of an earlier epoch"),
        new("late-certificate-refused", "a certificate of an earlier epoch is not believed for a batch that is kept"),
        new("receiver-trusts-old-certificates", "a receiver believes any certificate of an earlier epoch"),
        new("receiver-trusts-old-tips", "a receiver takes a tip of an earlier epoch for proof"),
        new("publisher-trusts-old-certificates", "a publisher believes any certificate of an earlier epoch"),
        new("serves-before-take-over", "a member tells clients what it stores before it has taken over"),
        new("leavers-released-early", "a leaver is released before its tips are stored"),
        new("retired-key-silences", "a root under a retired key counts as a sign of data loss"),
        new("group-stop-forgets-acks", "a consumer's last record leaves out its acknowledgements"),
        new("group-runs-unclaimed", "a job runs before the record that claims it is stored"),
        new("group-never-lends", "an owner lends no job to an idle member"),
        new("group-reads-no-further", "a member without jobs stops reading ahead when it holds enough jobs of other owners"),
        new("group-deletion-frees-key", "a member finishes a job that retention has deleted, although another member is running it"),
        new("group-wakes-unread", "a member that was paused runs jobs before it has read what the others did meanwhile"),
        new("group-key-unguarded", "a job is assigned while a job with its key from another stream runs elsewhere"),
        new("group-repeats-overrun", "a job comes again while its handler is still overrunning"),
        new("group-late-success-fails", "a handler that succeeds after its time counts as failed"),
        new("group-delay-unsaved", "records leave out the delay after a failure"),
        new("group-ignores-gaps", "a member works although retention has deleted progress"),
        new("group-never-snapshots", "a running member writes no snapshot"),
        new("group-idle-heartbeats", "a member without jobs keeps writing"),
        new("group-records-list-all", "each record repeats the progress in all streams"),
        new("group-crash-uncounted", "a repeated delivery that a crash ends is not counted"),
        new("group-one-delivery-more", "a job is delivered once more than MaxDeliver allows"),
    ];

    public static string? Active
    {
        get => _active;
        set => _active = value;
    }

    public static bool Is(string name) => string.Equals(_active, name, StringComparison.Ordinal);
}
#endif
