// Package vnc is the screen.Backend with which a gateway shows an adopted host's VNC
// server, and a Mac its own Screen Sharing: a client of RFB 3.3 to 3.8 (RFC 6143).
//
//	VNC server --Raw, CopyRect--> framebuffer --> session/screen --> viewer
//	           <--keys, pointer, clipboard-- seat <--
//
// The viewer never speaks RFB, so the gateway decides what reaches the host: a session
// without a seat sends no input and takes no clipboard. Pixels are compressed behind the
// gateway, where the link is slow.
//
// The server may be hostile. Its screen, cursor, clipboard and texts are bounded, and so
// is the work it can cause in a second. A password is used for one login and not kept.
// TLS and vendors' security types are not supported.
//
// ExtendedDesktopSize and Extended Clipboard follow the community's specification,
// github.com/rfbproto/rfbproto.
package vnc
