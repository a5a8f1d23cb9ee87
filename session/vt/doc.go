// Package vt follows the control sequences in a terminal's output, as far as
// resuming and recording need it (ECMA-48; xterm's ctlseqs).
//
// Modes tracks the modes that a program has switched on, such as the alternate screen or mouse
// reports, and returns the sequences that restore or reset them. Mute makes old output safe to show
// a second time. ClipboardFilter keeps copied text out of a recording, and Lines makes a recording
// searchable.
//
// Guarantees: output may be split at any byte, and memory use does not grow with the output.
//
// It is not a terminal emulator: it knows nothing of the screen's contents.
package vt
