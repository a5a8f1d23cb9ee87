// Package console serves a node's web console to a browser on the same machine.
//
//	warren console --local socket--> one-time token --> http://localhost:PORT/#t=TOKEN
//	page --POST /console/enter--> bearer token (valid for 12 hours, kept by the tab)
//	page --bearer token--> Connect services of the local API, as that local user
//	page --WebSocket--> /console/terminal: a shell
//	page --WebSocket--> /console/desktop: frames to the page, input to the device
//	page --WebSocket--> /console/files: requests of the file panel
//	browser --one-time URL from the file panel--> /console/download/SECRET, an attachment
//	page --postMessage--> /console/viewer/, a sandboxed frame that shows a report
//
// The server listens on both 127.0.0.1 and ::1, or on neither: a browser may resolve localhost to
// either address, and another program could hold the other one. Every request passes the same
// checks, in this order: the Host header, which has three accepted values; the path, which must
// match a declared route exactly; the Origin header; the rate limit; and the bearer token. A
// WebSocket carries the token in its first message. Pages and scripts need no token and contain no
// data. No cookie is used, and no GET request changes anything.
//
// A bearer token names the local user who requested it and the user who runs the browser. If the OS
// reveals who owns the other end of a connection, another user's program cannot use the token. The
// token allows exactly what the local socket allows that user at the time of the request; the
// console has no permission rules of its own. It survives a restart of the node, because it is
// verified with a key in the state directory. Sessions end when their token expires, unless the
// page presents a new token first.
//
// A terminal's WebSocket is one session. The page counts the bytes that it has sent and received,
// and resumes a held terminal over a new WebSocket. It sends input only after the node has answered
// its challenge in the same way as the first time.
//
// Local users whom the node does not know get a few connections and a rate limit of their own until
// they present a bearer token, so that they cannot starve other users.
//
// Server.Outside returns a second, small console for the node's public name. It serves the guest's
// page, the pages for a phone, terminals and a fixed list of procedures, and accepts only bearer
// tokens that come from a passkey sign-in.
//
// Guarantees: a page's messages are bounded in size, rate and time. A terminal's output pauses
// while the page does not acknowledge it, and a desktop's output while the page does not read. A
// page that reads nothing is disconnected a second after its access has ended. Frames are
// reassembled from their parts up to a size limit, and are not inspected. Run owns every goroutine
// and returns when its context ends.
package console
