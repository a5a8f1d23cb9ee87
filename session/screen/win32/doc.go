// Package win32 is the screens of Windows: package screen's Backend there.
//
// A display is a Windows session that is on a screen, at the console or by Remote Desktop,
// together with whoever is logged in to it. A service cannot reach that screen from
// session 0, so each viewer gets a helper, which is this program started once more in that
// session under the node's own account.
//
//	node                               helper, in the session
//	display <--reports, by a pipe----  capturer: Desktop Duplication, else GDI
//	        <--pixels, shared memory-  /
//	seat    ---requests, by a pipe-->  hands: SendInput; clipboard
//	Ask, Tell ---------------------->  window: the question, the banner
//
// Pipes and memory have no names. The helper's threads follow the input desktop, so a
// helper that is SYSTEM shows the log-in screen, the lock screen and UAC prompts.
//
// The helper fetches its pipes by DuplicateHandle, since Windows does not promise
// inheritance across sessions, and checks the node's start time against a reused
// process ID. The node maps the picture the same way, read-only.
//
// GDI gives the first picture, and stands in when Duplication loses access. It reports
// no damage and costs by the pixel, so raster.Scanner reads what changed often and the
// rest five times a second. The helper waits up to 0.1 s for the node to read a
// picture, so a slow link slows the capture.
//
// Windows keeps injected keys down. If helper and node are both killed, the next seat
// releases all keys.
//
// Promises: a display ends when its session leaves the screen or gets another user, so
// consent never passes from one person to the next; nothing is captured before the first
// Layout; the picture ends with the process that shows the banner; injected input cannot
// answer the question, and no helper injects any while one is open; a helper lets go of keys
// when its node is gone, and a node when its helper is.
//
// It has no video, and does not change a monitor's size.
package win32
