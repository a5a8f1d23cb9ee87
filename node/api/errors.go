package api

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"warren/node/caller"
	"warren/node/fault"
	"warren/node/proposer"
)

// Rate limits for logging errors. Callers who may use the node share the first pair (per second,
// and burst). All other callers share a stricter limit, so that they cannot fill the log.
const (
	errorRate, errorBurst = 5, 100
	strangerBurst         = 10
	strangerInterval      = 10 * time.Second
)

// Errors logs the errors that are returned to callers, each under an ID that the caller gets too.
// An error with an ID is always in the log: over the rate limit, an error gets neither an ID nor a
// log line. A nil *Errors logs nothing.
type Errors struct {
	log              *slog.Logger
	known, strangers *rate.Limiter
}

// NewErrors returns an Errors that writes to log.
func NewErrors(log *slog.Logger) *Errors {
	return &Errors{log, rate.NewLimiter(errorRate, errorBurst), rate.NewLimiter(rate.Every(strangerInterval), strangerBurst)}
}

// Values for the parameter known of Errors.Tell.
const knownCaller, unknownCaller = true, false

// Tell logs err and returns it with an ID. known says whether the caller may use this node, which
// selects the rate limit. An error that another machine gave an ID keeps that ID. If the caller has
// cancelled the call, err is returned unchanged.
func (e *Errors) Tell(ctx context.Context, call string, known bool, err error) error {
	if e == nil || err == nil || errors.Is(ctx.Err(), context.Canceled) {
		return err
	}

	limit := e.strangers
	if known {
		limit = e.known
	}
	if !limit.Allow() {
		return err
	}

	f := fault.Of(err)
	if f.ID == "" {
		f.ID = strings.ToLower(rand.Text()[:8])
	}

	level := slog.LevelInfo
	if f.Kind == fault.Internal {
		level = slog.LevelError
	}
	e.log.Log(ctx, level, "told an error", "id", f.ID, "call", call, "user", caller.UID(ctx), "kind", f.Kind.String(), "err", f.Error())
	return f
}

// interceptErrors is an rpc.Interceptor that passes handlers' errors through Tell. It marks the
// error of a call that has committed something as partial.
func (e *Errors) interceptErrors(ctx context.Context, procedure string, next func(context.Context) error) error {
	return e.Tell(ctx, procedure, knownCaller, proposer.MarkPartial(ctx, next))
}
