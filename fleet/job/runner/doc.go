// Package runner is a machine's side of jobs: it accepts runs, starts each at most
// once, and reports what became of them.
//
//	Submit ──> ledger ──> sh wrapper ──> the program
//	             │          │ pipes ──> mask ──> spool ──> followers
//	             └──> outbox lane "results", audit notes
//
// A run is in the ledger, and synced, before its program starts. The program is the
// child of a few lines of sh, which hold its pipes, its output and its exit code in
// memory. A node that restarts takes them up again through /proc. While no node runs,
// a program goes on until its pipe is full, and its timeout waits.
//
// A run whose processes are gone is reported as interrupted and is not repeated,
// unless it is an action that has written a checkpoint.
//
// Work with an undo script is followed by a probation, which is in the ledger too. It goes
// on after a reboot, and an undo script that was interrupted is started again.
//
// A script is a file while it runs. On Linux it is in memory where no file can be written.
// Its path follows from user, name and text, so overlapping runs can lock it. Each run
// inherits a read lock on the folder, by which the kernel knows when the file can go.
// It is never below /tmp, where interpreters would find other users' modules.
//
// Runs of one job never overlap. Checks leave nothing in the ledger but their last
// reported result, and end with the node.
//
// On Windows the program is in a job object, and a keeper takes the wrapper's place: a
// process that only holds handles, which the next node copies from it. Output is
// recoded to UTF-8 before it is masked.
//
// A run on a device without an agent starts no process. A server's has an entry of its own
// in the ledger, which says before the command is sent that it may have been.
//
// Runs on sensors and virtual machines come by the thousand, and are called orders. Their job
// has one entry in the ledger, and each of its versions a file of its own, the book:
//
//	SubmitMany ──> book ──> one stream ──> the poller program
//	                │  ^── steps, synced together before the program may send ──┘
//	                └──> outbox lane "polled-results", one audit session
//
// An order has no goroutine. When the stream breaks or the node restarts, each is given
// again, and one whose command may be out only awaits the outcome. A device has one order of
// each action at a time.
//
// macOS uses the same wrapper as Linux, but has no /proc through which to reopen its pipes.
// So a node that restarts there ends its runs and reports them as interrupted.
// The spool is an unnamed file on the disk.
package runner
