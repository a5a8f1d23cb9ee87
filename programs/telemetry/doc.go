// Command telemetry is the part of a controller that keeps time series, evaluates
// alert rules and sends notifications. The node carries it compressed and runs it
// as a child process, so that its libraries cost devices no memory.
//
//	warren-telemetry --dir DIR --peers SOCKET
//
// File descriptor 3 is a listening socket, on which the program speaks HTTP/1.1 and unencrypted
// HTTP/2. The program authenticates nobody: only the node can connect, and the node names the
// caller in headers. On SOCKET, the node takes requests that it passes on to other controllers. The
// program logs JSON lines to standard error, and ends when standard input closes.
package main
