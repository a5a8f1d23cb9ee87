// Package hands turns a technician's input into keysyms, buttons and wheel notches, for displays
// that find the keys themselves: VNC servers and Wayland compositors.
//
//	ScreenInput --> Hands.Take --> Device: Strike, Point, Scroll
//
// Promises: only modifiers and buttons stay down. They are released when the viewer falls silent,
// and by Close.
//
// It leaves the clipboard to its caller.
package hands
