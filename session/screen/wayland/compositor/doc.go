// Package compositor shows and controls a Wayland desktop through its compositor's own interfaces,
// none of which opens a dialog.
//
//	           picture                        input and clipboard
//	GNOME      Mutter's ScreenCast, PipeWire  Mutter's RemoteDesktop and IBus, on D-Bus
//	KDE        zkde_screencast, PipeWire      KWin's fake input, data control
//	wlroots    wlr-screencopy                 virtual keyboard and pointer, data control
//
// A Desktop lasts as long as its monitors stay as they are. After any change, its caller connects
// again, which also finds out whether the screen was locked meanwhile.
//
// Guarantees: nothing is captured before Run, and earlier clipboard content is never reported.
//
// It runs as the desktop's user in a process of its own, and trusts the compositor no further than
// that user does. It never unlocks a screen, and does not use the desktop portal.
package compositor
