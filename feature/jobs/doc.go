// Package jobs is the feature that runs work on machines: commands, scripts, patches,
// updates and wake-ups.
//
//	technician: draft, sign --+-- direct (package direct) ------------------> runner
//	                          +-- stored as a document --> leader's dispatch --^  |
//	                                                       results <--- lane ----+
//
// The mechanisms are in fleet/job. A machine runs only the jobs that a technician has signed, and
// checks each job against its own copy of the policy. A controller's description of a job is
// verified before it is shown. The runner carries out the actions of all features, not only of this
// one.
package jobs
