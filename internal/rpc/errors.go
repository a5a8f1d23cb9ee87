package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"connectrpc.com/connect/v2"
)

// HintHeader is the HTTP header that tells a person what to do about an error.
const HintHeader = "Warren-Hint"

// hint says what to do about an error. It is attached to a *connect.Error as a cause.
type hint string

func (h hint) Error() string { return "try: " + string(h) }

// Refuse returns an error for people. format and args say what happened. advice says what to do, in
// words that can follow "try: ".
func Refuse(code connect.Code, advice, format string, args ...any) error {
	cause := fmt.Errorf(format, args...)
	return connect.NewError(code, cause.Error()).WithCause(hint(advice)).WithCause(cause)
}

// Hint returns the advice of an error that Refuse made, in this process or in the service that was
// called. It returns "" for other errors.
func Hint(err error) string {
	h, _ := errors.AsType[hint](err)
	return string(h)
}

// IsRemote reports whether err was sent by the service that was called, rather than caused by a
// failure to reach that service.
func IsRemote(err error) bool {
	c, ok := errors.AsType[*connect.Error](err)
	return ok && c.IsRemote()
}

// WithCode returns a copy of c that has the given code and does not count as remote. The copy keeps
// c's message and details.
func WithCode(c *connect.Error, code connect.Code) *connect.Error {
	out := connect.NewError(code, c.Message())
	for _, detail := range c.Details() {
		out = out.WithDetail(detail)
	}
	return out
}

// toWireError converts a handler's error to a *connect.Error that is not remote. The library sends
// the message of no other kind of error.
func toWireError(err error) *connect.Error {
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

// localHint returns the hint of an error that this process made. It returns "" for another
// service's error, because the headers of that service's response are not passed on.
func localHint(err error) string {
	if IsRemote(err) {
		return ""
	}
	return Hint(err)
}

// sendHint adds the hint of a handler's error to the response.
func sendHint(ctx context.Context, spec connect.Spec, err error) {
	advice := localHint(err)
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
