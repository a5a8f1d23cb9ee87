// Command telemetry is the part of a controller that keeps time series, evaluates
// alert rules and sends notifications. The node carries it compressed and runs it
// as a child process, so that its libraries cost devices no memory.
//
//	warren-telemetry --dir DIR --peers SOCKET
//
// File descriptor 3 is a listening socket, on which it speaks HTTP/1.1 and
// unencrypted HTTP/2. It authenticates nobody: only the node can connect, and says
// in headers who asks. SOCKET is where the node passes requests on to other
// controllers. It logs JSON lines to standard error, and ends when standard input
// closes.
package main
