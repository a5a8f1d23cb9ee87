// Package keys translates a browser's key events into the keys to press on an X server, given the
// server's keyboard layout. It is pure: it reads no clock and does no I/O.
//
//	KeyboardEvent(code, key, modifiers) --> Translator.Key  --> []Stroke --> XTEST
//	pasted or composed text             --> Translator.Text -->    "
//	XkbGetMap's reply --> Decode --> Layout ----^
//
// Technicians expect the character that their own keyboard types. The translator therefore chooses,
// in this order: the same physical key, if it types that character on the server too; the key that
// types it with the fewest changes of Shift and AltGr; or an unused keycode, to which it maps the
// keysym for the rest of the session. If Ctrl, Alt or Meta is held and no key has the character, it
// presses the same physical key, since shortcuts go by position more than by letter. The browser
// composes dead keys, so a dead key presses nothing and the resulting letter arrives as text.
//
// A key that needs other modifiers than those held is pressed and released at once, because the
// server would auto-repeat it without them. All other keys stay down until the browser releases
// them, the page loses the focus, or Translator.Release is called. A modifier is also released when
// a later event shows that it is up, in case the browser missed its release. Caps Lock follows the
// technician's keyboard, and Num Lock is set as the keypad's character requires.
//
// The package knows nothing of other input: keys held on the machine's own keyboard stay down.
package keys
