package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"connectrpc.com/connect/v2"
)

// HintHeader carries what a person should do about an error.
const HintHeader = "Warren-Hint"

// hint is a cause of a *connect.Error, and says what to do about it.
type hint string

func (h hint) Error() string { return "try: " + string(h) }

// Refuse returns an error for people: what happened, and in advice what to do, ready to follow "try: ".
func Refuse(code connect.Code, advice, format string, args ...any) error {
	cause := fmt.Errorf(format, args...)
	return connect.NewError(code, cause.Error()).WithCause(hint(advice)).WithCause(cause)
}

// Hint returns the advice of an error that Refuse made, here or in the service that was called.
func Hint(err error) string {
	h, _ := errors.AsType[hint](err)
	return string(h)
}

// IsRemote reports whether the service that was called sent err, as opposed to the way there failing.
func IsRemote(err error) bool {
	c, ok := errors.AsType[*connect.Error](err)
	return ok && c.IsRemote()
}

// WithCode returns an error of this process with the message and details of c, and the given code.
func WithCode(c *connect.Error, code connect.Code) *connect.Error {
	out := connect.NewError(code, c.Message())
	for _, detail := range c.Details() {
		out = out.WithDetail(detail)
	}
	return out
}

// public returns a handler's error in the only form whose message the library sends.
func public(err error) *connect.Error {
	if c, ok := errors.AsType[*connect.Error](err); ok {
		return WithCode(c, c.Code())
	}
	code := connect.CodeUnknown
	switch {
	case errors.Is(err, context.Canceled):
		code = connect.CodeCanceled
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		code = connect.CodeDeadlineExceeded
	}
	return connect.NewError(code, err.Error())
}

// ownHint is the hint of an error that this process made. The headers of another service's
// response are not passed on.
func ownHint(err error) string {
	if IsRemote(err) {
		return ""
	}
	return Hint(err)
}

// sendHint adds the hint of a handler's error to the response.
func sendHint(ctx context.Context, spec connect.Spec, err error) {
	advice := ownHint(err)
	if advice == "" {
		return
	}
	call, _ := connect.CallInfoForServerContext(ctx) // connect.Server has attached it
	if spec.StreamType == connect.StreamTypeUnary {
		call.ResponseHeader().Set(HintHeader, advice)
	} else {
		call.ResponseTrailer().Set(HintHeader, advice)
	}
}

// hintedStream adds the hint of a response to the error that the response carries.
type hintedStream struct {
	connect.ClientStream
	call *connect.CallInfo
}

func (s hintedStream) Receive(message any) error {
	err := s.ClientStream.Receive(message)
	c, ok := errors.AsType[*connect.Error](err)
	if !ok || !c.IsRemote() {
		return err
	}
	advice := cmp.Or(s.call.ResponseHeader().Get(HintHeader), s.call.ResponseTrailer().Get(HintHeader))
	if advice == "" {
		return err
	}
	return c.WithCause(hint(advice))
}
