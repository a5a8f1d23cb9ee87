// Package shell is the session kind "shell": a terminal, or one command with
// its own stdin, stdout, stderr and exit code.
//
// On the device, Kind starts the OS user's login shell, or exactly the requested argv. The process
// has its own session and process group and a login's environment, and inherits no open file from
// the node. With a terminal it runs on a PTY, and otherwise on three pipes. Client is the other
// half, on the technician's side.
//
//	Client.Write --> stdin -->  +--------+ --> pipe or PTY --> process
//	                            | frames |                       |
//	out.Stdout <-- stdout <---  +--------+ <-- pipe or PTY <-----+
//	Client.Acked ---- ack --->      a window for each direction
//
// Each frame is one message of the stream: a type byte, then fixed fields, then bytes. Data frames
// carry the 64-bit offset of their first byte, so that a terminal can be resumed at the exact byte.
// Output that the final consumer has not acknowledged is limited, so a program that prints faster
// than it is read has to wait, and Ctrl-C takes effect at once.
//
// A held terminal runs in a separate process, the holder (session/holder), and the node only relays
// its frames:
//
//	Client <--> Kind.Serve <--> holder: heldTerminal <--> processBridge <--> PTY
//
// It outlives its session and the node, until it is hung up, Terminals finds that the policy no
// longer grants it, or it has been detached for KeepDetached. Colleagues can watch it, in which
// case its owner is told, and it can be handed over to one of them.
//
// Guarantees:
//
//   - Output arrives complete, in order and before the exit code, however slowly it is read. That
//     includes the output of background processes after the exit.
//   - An exit is reported even if the process left daemons, or children on its terminal.
//   - When the session ends, or a held terminal is hung up, the process group gets SIGHUP, a moment
//     later SIGTERM, and SIGKILL within a second.
//
// On Windows a job object replaces the process group, and a terminal is a pseudo console, which a
// second warren process creates as the OS user.
//
// On Linux a root node runs the program in a PAM session (session/pam). If PAM fails,
// root goes on without one, and everybody else is refused. A restricted login shell gets every
// command as its -c.
package shell
