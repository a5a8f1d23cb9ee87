// Package rawconn upgrades an HTTP/1.1 request to a raw connection, so that sessions get sockets of
// their own without needing another port.
//
//	Dial ---- POST path, Upgrade: warren, a message ----> Handler
//	     <--- 101, or 409 and a fault -------------------
//
// Neither side reads beyond the exchange, so both end up with the bare socket, which the kernel can
// splice. A Windows named pipe carries length-prefixed chunks instead, so that each direction can
// be closed separately. The package does not authenticate callers: the server has already done
// that.
package rawconn
