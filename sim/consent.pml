/*
 * Consent across one change of committee (X1, A1, A2, O12 and E13 of docs/design/protocol.md), for one stream of one topic.
 *
 * The owner publishes a closing of the stream and a promise, and each witness applies them at any time or never. The owner
 * asks anybody to sign a purge of the stream, or a confirmation that covers it. It must never get a quorum for both.
 *
 * With -DORDERS, the two records are the geneses of two orders, and the signatures are heads that state one of them as the
 * topic's only order. The owner must never get a quorum for each. It also gets no quorum of heads that state no order, if it
 * asks for those after the first genesis is complete (D6).
 *
 * The faulty witnesses sign anything, and their inventories are empty. Sets are masks of bits, as in take-over.pml.
 *
 *     spin -DOLD=15 -DNEW=30 -DFAULTY=2 -a consent.pml && cc -DSAFETY -o pan pan.c && ./pan -E
 */

#define X1_NEEDS_NO_CLOSING       1
#define X1_ONE_SIGNATURE_LESS     2
#define X1_SIGNS_IN_OLD_EPOCH     3
#define X1_SIGNS_BEFORE_TAKEOVER  4
#define X1_CLOSING_ENDS           5
#define A1_PURGES_AFTER_PROMISE   6
#define A2_NEEDS_NO_PROMISE       7
#define A2_IGNORES_CLOSING        8
#define E13_OMITS_CLOSING         9
#define E13_OMITS_PROMISE         10
#define O12_ONE_HEAD_LESS         11
#define O12_STATES_LATEST_ORDER   12
#define O12_FORGETS_VOID_ORDER    13
#define O12_SIGNS_BEFORE_TAKEOVER 14
#define E13_OMITS_ORDER           15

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

/* The first record is the closing or a genesis, and the second is the promise or another genesis. */
byte first;        /* These have applied the first record. */
byte second;
byte moved;        /* These know the change, and have an inventory. */
byte namesFirst;   /* The inventories of these name the first record. */
byte namesSecond;
byte takenOver;
byte forFirst[2];  /* The signatures of each epoch for the purge, or for the first order. */
byte forSecond[2]; /* Those for the confirmation, or for the second order. */
byte forNone[2];   /* The heads without an order that were signed after the first record was complete. */
bool isComplete;

#ifdef ORDERS
#define SignsFirst  (IsIn(first) && !IsIn(second))
#define SignsSecond (IsIn(second) && (!IsIn(first) || WEAK == O12_STATES_LATEST_ORDER))
#define SignsNone   (isComplete && !IsIn(first) && !IsIn(second))
#define Completes   (Count(((first & ~moved) | FAULTY) & OLD) >= Count(OLD) - FaultyMax(OLD))
#else
#define SignsFirst  ((IsIn(first) || WEAK == X1_NEEDS_NO_CLOSING) && (!IsIn(second) || WEAK == A1_PURGES_AFTER_PROMISE))
#define SignsSecond ((IsIn(second) || WEAK == A2_NEEDS_NO_PROMISE) && (!IsIn(first) || WEAK == A2_IGNORES_CLOSING))
#define SignsNone   false
#define Completes   false
#endif

#define IsEarly     (WEAK == X1_SIGNS_BEFORE_TAKEOVER || WEAK == O12_SIGNS_BEFORE_TAKEOVER)
#define SignsInOld  (IsIn(OLD) && (!IsIn(moved) || WEAK == X1_SIGNS_IN_OLD_EPOCH))
#define SignsInNew  (IsIn(NEW) && (IsIn(takenOver) || (IsIn(moved) && IsEarly)))
#define Forgets     (WEAK == X1_CLOSING_ENDS || WEAK == O12_FORGETS_VOID_ORDER)

/* An inventory counts when the member has applied all that it names. */
#define Missed      ((IsIn(first) -> 0 : namesFirst) | (IsIn(second) -> 0 : namesSecond))
#define Absorbed    ((moved & ~Missed) | FAULTY)
#define MayTakeOver (Count(Absorbed & OLD) >= Quorum(OLD) || Count(Absorbed & NEW & (takenOver | FAULTY)) > FaultyMax(NEW))

#define IsQuorum(signers, members) (Count((signers | FAULTY) & members) \
    >= Quorum(members) - (WEAK == X1_ONE_SIGNATURE_LESS || WEAK == O12_ONE_HEAD_LESS -> 1 : 0))
#define HasConsent(signers) (IsQuorum(signers[0], OLD) || IsQuorum(signers[1], NEW))

inline WriteInventory() {
    namesFirst = namesFirst | (WEAK == E13_OMITS_CLOSING || WEAK == E13_OMITS_ORDER -> 0 : first & Me);
    namesSecond = namesSecond | (WEAK == E13_OMITS_PROMISE -> 0 : second & Me)
}

#define SignIf(signers, isAllowed) \
    signers[0] = signers[0] | (SignsInOld && isAllowed -> Me : 0); \
    signers[1] = signers[1] | (SignsInNew && isAllowed -> Me : 0)

/* A further signature never hurts the owner, so it asks after every step. */
inline Sign() {
    isComplete = isComplete || Completes;
    SignIf(forFirst, SignsFirst);
    SignIf(forSecond, SignsSecond);
    SignIf(forNone, SignsNone)
}

active [8] proctype Witness() {
    d_step { IsIn(OLD | NEW) && !IsIn(FAULTY) -> Sign() }
    do
    :: d_step { !IsIn(first) -> Set(first); Sign() }
    :: d_step { !IsIn(second) -> Set(second); Sign() }
    :: d_step { IsIn(first) && Forgets -> first = first & ~Me; Sign() }
    :: d_step { SignsNone -> Sign() }
    :: d_step { !IsIn(moved) -> Set(moved); WriteInventory(); Sign() }
    :: d_step { IsIn(NEW & moved) && !IsIn(takenOver) && MayTakeOver -> Set(takenOver); WriteInventory(); Sign() }
    od
}

active proctype Guarantee() {
    (HasConsent(forFirst) && HasConsent(forSecond)) || HasConsent(forNone) -> assert(false)
}
