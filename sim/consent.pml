/*
 * Consent across one change of committee (X1, A1, A2 and E13 of docs/design/protocol.md), for one stream of one topic.
 *
 * The owner publishes a closing of the stream and a promise, and each witness applies them at any time or never. The owner
 * asks anybody to sign a purge of the stream, or a confirmation that covers it. It must never get a quorum for both.
 * The faulty witnesses sign anything, and their inventories are empty. Sets are masks of bits, as in take-over.pml.
 *
 *     spin -DOLD=15 -DNEW=30 -DFAULTY=2 -a consent.pml && cc -DSAFETY -o pan pan.c && ./pan -E
 */

#define X1_NEEDS_NO_CLOSING      1
#define X1_ONE_SIGNATURE_LESS    2
#define X1_SIGNS_IN_OLD_EPOCH    3
#define X1_SIGNS_BEFORE_TAKEOVER 4
#define X1_CLOSING_ENDS          5
#define A1_PURGES_AFTER_PROMISE  6
#define A2_NEEDS_NO_PROMISE      7
#define A2_IGNORES_CLOSING       8
#define E13_OMITS_CLOSING        9
#define E13_OMITS_PROMISE        10

#ifndef WEAK
#define WEAK 0
#endif

#define Bit(set, i)  (((set) >> i) & 1)
#define Count(s)     (Bit(s, 0) + Bit(s, 1) + Bit(s, 2) + Bit(s, 3) + Bit(s, 4) + Bit(s, 5) + Bit(s, 6) + Bit(s, 7))
#define FaultyMax(s) ((Count(s) - 1) / 3)
#define Quorum(s)    ((Count(s) + FaultyMax(s)) / 2 + 1)
#define Me           (1 << _pid)
#define IsIn(set)    (((set) & Me) != 0)
#define Set(set)     set = set | Me

byte closing;      /* These have applied the closing. */
byte promise;      /* These have applied the promise. */
byte moved;        /* These know the change, and have an inventory. */
byte namesClosing; /* The inventories of these name the closing. */
byte namesPromise;
byte takenOver;
byte purges[2];    /* The signatures of each epoch. */
byte confirmations[2];

#define SignsInOld (IsIn(OLD) && (!IsIn(moved) || WEAK == X1_SIGNS_IN_OLD_EPOCH))
#define SignsInNew (IsIn(NEW) && (IsIn(takenOver) || (IsIn(moved) && WEAK == X1_SIGNS_BEFORE_TAKEOVER)))
#define MayPurge   ((IsIn(closing) || WEAK == X1_NEEDS_NO_CLOSING) && (!IsIn(promise) || WEAK == A1_PURGES_AFTER_PROMISE))
#define MayConfirm ((IsIn(promise) || WEAK == A2_NEEDS_NO_PROMISE) && (!IsIn(closing) || WEAK == A2_IGNORES_CLOSING))

/* An inventory counts when the member has applied all that it names. */
#define Missed     ((IsIn(closing) -> 0 : namesClosing) | (IsIn(promise) -> 0 : namesPromise))
#define Absorbed   ((moved & ~Missed) | FAULTY)
#define MayTakeOver (Count(Absorbed & OLD) >= Quorum(OLD) || Count(Absorbed & NEW & (takenOver | FAULTY)) > FaultyMax(NEW))

#define IsQuorum(signers, members) \
    (Count((signers | FAULTY) & members) >= Quorum(members) - (WEAK == X1_ONE_SIGNATURE_LESS -> 1 : 0))
#define HasConsent(signers) (IsQuorum(signers[0], OLD) || IsQuorum(signers[1], NEW))

inline WriteInventory() {
    namesClosing = namesClosing | (WEAK == E13_OMITS_CLOSING -> 0 : closing & Me);
    namesPromise = namesPromise | (WEAK == E13_OMITS_PROMISE -> 0 : promise & Me)
}

/* A further signature never hurts the owner, so it asks after every step. */
inline Sign() {
    purges[0] = purges[0] | (SignsInOld && MayPurge -> Me : 0);
    purges[1] = purges[1] | (SignsInNew && MayPurge -> Me : 0);
    confirmations[0] = confirmations[0] | (SignsInOld && MayConfirm -> Me : 0);
    confirmations[1] = confirmations[1] | (SignsInNew && MayConfirm -> Me : 0)
}

active [8] proctype Witness() {
    d_step { IsIn(OLD | NEW) && !IsIn(FAULTY) -> Sign() }
    do
    :: d_step { !IsIn(closing) -> Set(closing); Sign() }
    :: d_step { !IsIn(promise) -> Set(promise); Sign() }
    :: d_step { IsIn(closing) && WEAK == X1_CLOSING_ENDS -> closing = closing & ~Me; Sign() }
    :: d_step { !IsIn(moved) -> Set(moved); WriteInventory(); Sign() }
    :: d_step { IsIn(NEW & moved) && !IsIn(takenOver) && MayTakeOver -> Set(takenOver); WriteInventory(); Sign() }
    od
}

active proctype Guarantee() {
    HasConsent(purges) && HasConsent(confirmations) -> assert(false)
}
