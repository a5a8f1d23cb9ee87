package service

import (
	"context"
	"io"
)

// Node is the function that Run calls to run the warren node until ctx ends. sessions receives a
// value after a log-in, log-out, lock, unlock or switch of users; several changes may be merged
// into one value.
type Node func(ctx context.Context, log io.Writer, sessions <-chan struct{}) error
