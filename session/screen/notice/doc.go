// Package notice draws what the local user of a display sees of a session: the dialog that asks for
// consent (Question), and the Banner that names the technician.
//
//	keys, clicks --> Question --> Effect
//	Question, Banner --Draw--> Canvas --Pixels--> a window of package x11 or win32
//
// Sizes are in units, which are pixels at about 96 dots per inch. The package opens no window. The
// caller must find out whether a key or a click comes from the local user.
package notice
