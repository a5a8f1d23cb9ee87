// Package ibus follows a technician's keys through IBus, the input method of GNOME, and types the
// characters that the desktop's layout lacks.
//
//	key --> compositor --> IBus --> Engine
//	        text field <-- IBus <-- the key, or a character
//
// While a text field has the focus, each key takes this detour, but Mutter applies the modifiers at
// once. So a key has to be awaited before they change, or it arrives with those of a later key. A
// character that needs a modifier is handed over as text, since on a busy desktop its key would
// repeat during that wait.
//
// A missing character is handed over when a marker key arrives. So it follows the keys that were
// pressed before it, and it is typed only where a program takes text, never as a command.
//
// The Engine stands in for IBus's own engine of plain layouts, until two seconds after the last
// key. Meanwhile it passes all keys on, and dead keys do not compose. IBus goes back by itself if
// this process dies. The engine of a language such as Japanese is never replaced, because it would
// lose its mode and its unfinished word.
package ibus
