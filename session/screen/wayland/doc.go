// Package wayland shows and controls Wayland desktops. Its Backend also opens X displays, and so
// is package screen's Backend for Linux.
//
// Each viewer gets a helper: a process of the same binary that runs as the desktop's user.
//
//	node                                  helper, as the desktop's user
//	display <--reports, by a socket-----  canvas <-- package compositor
//	        <--pixels, shared memory----  /
//	seat    ---requests, by a socket--->  package compositor
//	Ask, Tell ------------------------->  x11.Xwayland
//
// The node does not trust the helper, which that user can control. The node creates the shared
// memory and seals its size, so no read of it can fault. Each report is bounded and checked, and
// one that is out of bounds ends the display.
//
// Guarantees:
//   - Nothing is captured before the first Layout.
//   - A display ends with its compositor, so consent never passes to the next login.
//   - The capture ends with the process that shows the session banner.
//   - The helper releases all keys and buttons, and exits, when its node is gone.
//
// It does not change a monitor's size.
package wayland
