// Package jobs is the feature that runs work on machines: commands, scripts, patches,
// updates and wake-ups.
//
//	technician: draft, sign --+-- direct (package direct) ------------------> runner
//	                          +-- stored as a document --> leader's dispatch --^  |
//	                                                       results <--- lane ----+
//
// The mechanisms are in fleet/job. A machine runs only what a technician has signed, and
// checks that by its own policy. What a controller says of a job is verified before it
// is shown. The runner carries out the actions that any feature declares.
package jobs
