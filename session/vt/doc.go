// Package vt follows the control sequences in a terminal's output, as far as
// resuming and recording need it (ECMA-48; xterm's ctlseqs).
//
// Modes knows what a program has switched on, such as the alternate screen or
// mouse reports, and gives the sequences that switch it on again or off. Mute
// makes old output safe to show a second time. ClipboardFilter keeps copied text
// out of a recording, and Lines makes one searchable.
//
// Promises: output may arrive in any pieces, and memory does not grow with it.
//
// It is not a terminal emulator: it knows nothing of the screen's contents.
package vt
