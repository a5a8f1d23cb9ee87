package command

// RepeatedReplacementSince is the first format whose members read an entry that repeats a lost
// replacement of the recovery key.
const RepeatedReplacementSince = 19

// AlwaysOffersSince is the first format whose members make an offer to every controller that waits
// for them after a restore.
const AlwaysOffersSince = 19
