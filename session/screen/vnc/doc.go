// Package vnc is a screen.Backend that acts as a VNC client, for RFB 3.3 to 3.8 (RFC 6143). A
// gateway uses it to show an adopted host's VNC server, and a Mac to show its own Screen Sharing.
//
//	VNC server --Raw, CopyRect--> framebuffer --> session/screen --> viewer
//	           <--keys, pointer, clipboard-- seat <--
//
// The viewer never speaks RFB, so the gateway decides what reaches the host: a view-only session
// sends no input and receives no clipboard. Pixels are compressed only between the gateway and the
// viewer, where the link is slow.
//
// The server may be hostile. Its screen, cursor, clipboard and texts are bounded, and so
// is the work it can cause in a second. A password is used for one login and not kept.
// TLS and vendors' security types are not supported.
//
// ExtendedDesktopSize and Extended Clipboard follow the community's specification,
// github.com/rfbproto/rfbproto.
package vnc
