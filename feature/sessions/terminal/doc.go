// Package terminal is the technician's end of a shell session, opened through a client.Opener.
//
// A Link is one session. It opens a command or a terminal, or resumes a held terminal, which is one
// that the device keeps running between sessions. Web pages use one Link for each attempt. CLI
// commands use a Shell, which opens a new Link whenever one is interrupted.
//
//	Shell.Write --> input, kept until the device has it --> Link --> device
//	Config.Stdout <-- counted, and its modes followed <---- Link <--
//
// Across reconnections, no input is lost or repeated, and no output is repeated. If the device had
// to drop output, the amount is reported. All errors are faults.
//
// The package does not touch the local terminal's settings, and prints nothing of its own.
package terminal
