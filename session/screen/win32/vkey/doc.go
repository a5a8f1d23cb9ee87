// Package vkey translates a browser's key events into Windows virtual keys. It is pure, so it is
// tested on every system.
//
//	keys.Event --> Keyboard.Key  --> []Stroke --> SendInput
//	text       --> Keyboard.Text -->    "
//	foreground window's Layout -------^
//
// As in package keys, the character counts and not the physical key. It is typed with the key that
// has it on the device's layout, with Shift as that key needs it, and otherwise as a Unicode
// packet. A shortcut whose letter the layout lacks uses the physical key. The device's Caps Lock
// and Num Lock are left unchanged.
//
// Windows does not repeat injected keys, so a key repeats as the browser repeats it, and a
// lost link types nothing.
package vkey
