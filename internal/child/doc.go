// Package child is the side of an embedded program that faces its node: the socket on which
// it answers, its log, and its end. Package feature/internal/embedded is the node's side.
package child
