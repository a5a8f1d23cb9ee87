// Package shell is the session kind "shell": a terminal, or one command with
// its own stdin, stdout, stderr and exit code.
//
// On the device, Kind starts the login shell of the OS user, or exactly the
// argv that was asked for, in a session and process group of its own, with a
// login's environment and no file of the node's. With a terminal it runs on a
// PTY, without one on three pipes. On the technician's side, Client is the
// other half.
//
//	Client.Write --> stdin -->  +--------+ --> pipe or PTY --> process
//	                            | frames |                       |
//	out.Stdout <-- stdout <---  +--------+ <-- pipe or PTY <-----+
//	Client.Acked ---- ack --->      a window for each direction
//
// Each frame is one message of the stream: a type byte, then fixed fields, then
// bytes. Data frames carry the 64-bit offset of their first byte, so that a
// terminal can be resumed at the exact byte. What the final
// consumer has not acknowledged is bounded: a program that prints faster than
// it is read is made to wait, and Ctrl-C is felt at once.
//
// A terminal that is to be held runs in the holder (session/holder) instead, and
// the node only passes frames on:
//
//	Client <--> Kind.Serve <--> holder: held <--> serving <--> PTY
//
// It outlives its session and the node, until it is hung up, Terminals finds it no
// longer granted, or it has been detached for KeepDetached. Colleagues can
// watch it, which its owner is told, and it can be handed over to one of them.
//
// Promises: output arrives whole, in order and before the exit code, however
// slowly it is read, also what comes from the background after the end; a
// process that ends is reported even where it left daemons, or children on its
// terminal; when the session ends, or a held terminal is hung up, the group gets
// SIGHUP, a moment later SIGTERM, and SIGKILL within a second.
//
// On Windows a job object stands for the process group, and a terminal is a pseudo
// console, made by this program run again as the OS user.
//
// On Linux a root node runs the program in a PAM session (session/pam). If PAM fails,
// root goes on without one, and everybody else is refused.
package shell
