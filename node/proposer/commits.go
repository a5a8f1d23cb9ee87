package proposer

import (
	"context"
	"sync/atomic"

	"warren/node/fault"
)

type commitsKey struct{}

// MarkPartial runs call, and marks its error as partial if it had committed a command by then. What
// an inner call commits counts for the outer one too.
func MarkPartial(ctx context.Context, call func(context.Context) error) error {
	committed, isInner := ctx.Value(commitsKey{}).(*atomic.Bool)
	if !isInner {
		committed = new(atomic.Bool)
		ctx = context.WithValue(ctx, commitsKey{}, committed)
	}

	err := call(ctx)
	if err == nil || !committed.Load() {
		return err
	}
	partial := fault.Of(err)
	partial.Partial = true
	return partial
}

// noteCommit records a commit for MarkPartial.
func noteCommit(ctx context.Context) {
	if committed, ok := ctx.Value(commitsKey{}).(*atomic.Bool); ok {
		committed.Store(true)
	}
}
