// Package runner is a machine's side of jobs: it accepts runs, starts each at most
// once, and reports their results.
//
//	Submit ──> ledger ──> sh wrapper ──> the program
//	             │          │ pipes ──> mask ──> spool ──> followers
//	             └──> outbox lane "results", audit notes
//
// The ledger is the machine's durable record of jobs and runs. A run is written to it, and synced,
// before its program starts. The program is the child of the wrapper, a few lines of sh that keep
// its pipes and its spool open. The spool is an in-memory file with the exit code and the output,
// in which secrets are masked. After a restart, the node reopens pipes and spool through /proc.
// While the node is down, a program continues until its pipe is full, and its timeout is enforced
// only when the node is back.
//
// A run whose processes are gone is reported as interrupted and is not repeated,
// unless it is an action that has written a checkpoint.
//
// Work with an undo script is followed by a probation, in which the machine has to be reachable.
// The probation is in the ledger too, so it continues after a reboot, and an undo script that was
// interrupted is started again.
//
// A script is stored in a file while it runs; on Linux, in memory if no file can be written. The
// path is derived from user, name and text, so overlapping runs can lock the file. Each run
// inherits a read lock on the folder, which shows when the file can be removed. The file is never
// under /tmp, where interpreters would find other users' modules.
//
// Runs of one job never overlap. Checks leave nothing in the ledger but their last
// reported result, and end with the node.
//
// On Windows the program is in a job object, and a keeper takes the wrapper's place. The keeper is
// a process that only holds handles, which a restarted node copies from it. Output is converted to
// UTF-8 before it is masked.
//
// A run on a device without an agent starts no process. If the device is a server, the run has its
// own ledger entry. Before the command is sent, the entry records that it may have been sent.
//
// Runs on sensors and virtual machines come by the thousand, and are called orders. Their job
// has one entry in the ledger, and the orders of each version are an orderSet with its own file:
//
//	SubmitMany ──> orderSet ──> one stream ──> the poller program
//	                │      ^── steps, synced together before the program may send ──┘
//	                └──> outbox lane "polled-results", one audit session
//
// An order has no goroutine. When the stream breaks or the node restarts, every order is handed to
// the poller program again; an order whose command may have been sent then only awaits the outcome.
// A device has at most one order of each action at a time.
//
// macOS uses the same wrapper as Linux, but has no /proc through which to reopen its pipes.
// So a node that restarts there ends its runs and reports them as interrupted.
// The spool is an unnamed file on the disk.
package runner
