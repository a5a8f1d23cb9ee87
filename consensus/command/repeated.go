package command

// RepeatedReplacementSince is the first format whose members read an entry that repeats a lost
// replacement of the recovery key.
const RepeatedReplacementSince = 19
