// Package problem collects the current problems of this machine and its mesh. The parts of a node
// report them, and users, the web console and scripts read them.
//
//	a part that noticed ── Report, Resolve ──┐
//	a part that is asked ── []Problem ───────┴─> List.Now ──> status, console, log
//
// A problem is a state rather than an event: it stays until it is resolved. Two reports with the
// same code and target are the same problem, which keeps the time at which it began. Errors in
// response to a request belong to package fault.
//
// Nothing here blocks on more than a mutex, and nothing is kept on disk: after a restart each part
// detects its problems again.
package problem
