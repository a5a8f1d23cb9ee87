// Package terminal is the technician's end of a shell, over a client.Opener.
//
// A Link is one session: it opens a command or a terminal, or resumes a terminal
// that the device holds. Pages use one for each attempt. A Shell is what a verb
// uses: it opens another Link whenever one is interrupted.
//
//	Shell.Write --> input, kept until the device has it --> Link --> device
//	Config.Stdout <-- counted, and its modes followed <---- Link <--
//
// Promises: across reconnects no input is lost or repeated, and no output is
// repeated; output that the device had to drop is reported; errors are faults.
//
// It does not touch the local terminal's settings, and prints nothing of its own.
package terminal
