// Package fdconn is a Unix stream socket whose bytes come with open files, as Wayland and
// PipeWire send them.
//
// Files arrive no later than the bytes of their message, and wait in a queue until File takes
// them. The package knows nothing of messages.
package fdconn
