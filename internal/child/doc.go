// Package child connects an embedded program to the node that started it. It provides the program's
// listening socket and its log, and tells the program when to end. Package
// feature/internal/embedded is the node's side of the connection.
package child
