// Package win32 captures and controls the screens of Windows. It is the screen.Backend there.
//
// A display is a Windows session that is on a screen, at the console or over Remote Desktop,
// together with its logged-in user. A service cannot reach that screen from session 0, so each
// viewer gets a helper: a process of the same binary, in that session, under the node's account.
//
//	node                               helper, in the session
//	display <--reports, by a pipe----  capturer: Desktop Duplication, else GDI
//	        <--pixels, shared memory-  /
//	seat    ---requests, by a pipe-->  injector: SendInput; clipboard
//	Ask, Tell ---------------------->  window: the consent dialog, the banner
//	Block, Lock -------------------->  hooks under a second banner; LockWorkStation
//
// The pipes and the shared memory are unnamed. The helper's threads follow the input desktop, so a
// helper that runs as SYSTEM shows the log-in screen, the lock screen and UAC prompts.
//
// The helper fetches its pipes with DuplicateHandle, since Windows does not guarantee inheritance
// across sessions. It checks the node's start time in case the process ID was reused. The node maps
// the picture the same way, read-only.
//
// GDI captures the first frame, and takes over when Desktop Duplication loses access. GDI reports
// no changes and its cost grows with the area, so raster.Scanner reads recently changed areas often
// and the rest five times a second. The helper waits up to 0.1 s for the node to read a frame, so a
// slow link slows the capture.
//
// Windows keeps injected keys down. If the helper and the node are both killed, the next session
// with input releases all keys.
//
// Guarantees:
//   - A display ends when its session leaves the screen or gets another user, so consent never
//     passes from one person to the next.
//   - Nothing is captured before the first Layout.
//   - The capture ends with the process that shows the banner.
//   - Injected input cannot answer the consent dialog, and no helper injects any while one is open.
//   - The helper releases the keys if the node dies, and the node does if the helper dies.
//
// The package sends no video, and does not change a monitor's size.
package win32
