// Package holder starts, connects to and ends the holder: the process that keeps a device's
// terminals alive while its node restarts. The terminals themselves are in session/shell.
//
//	node --- Dial: a Unix socket in the state folder ---> holder --- PTYs
//
// The holder is the warren binary, run again outside the service's control group. DialOrStart
// starts it when it is first needed. It exits when it has no terminals left, at SIGTERM, and when
// its socket is removed, so deleting the socket or the state directory ends all terminals.
//
// Guarantees: only the node's own user can connect; each connection starts with the protocol's
// version; Send never blocks.
//
// On Windows the holder listens on a named pipe with a random name, and a file that contains this
// name takes the socket's place. The service's holder accepts SYSTEM and elevated administrators.
//
// The holder has no keys, no policy and no network, and writes no files.
package holder
