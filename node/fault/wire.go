package fault

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"unicode"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/rpc"
)

// Wire gives err the form in which it crosses the API: a *connect.Error with
// the kind's code, the message, and a detail that carries kind, hint, reason
// and id. It is nil for nil.
func Wire(err error) error {
	if err == nil {
		return nil
	}
	f := Of(err)
	out := connect.NewError(code(f.Kind), valid(f.Error()))
	detail, derr := connectproto.NewErrorDetail(f.detail())
	if derr != nil {
		return errors.Join(out, derr)
	}
	return out.WithDetail(detail)
}

func (e *Error) detail() *warrenv1.Fault {
	return &warrenv1.Fault{Kind: e.Kind.String(), Hint: valid(e.Hint), Reason: valid(e.Reason), Id: valid(e.ID), Said: e.Said.Wire()}
}

func (e *Error) readDetail(f *warrenv1.Fault) {
	if k, ok := kindNamed(f.GetKind()); ok {
		e.Kind = k
	}
	e.Hint = f.GetHint()
	e.Reason = f.GetReason()
	e.ID = f.GetId()
	e.Said = Said{Code(f.GetSaid().GetCode()), f.GetSaid().GetArgs()}
}

// Marshal gives err the form in which it crosses a plain connection.
func Marshal(err error) []byte {
	f := Of(err)
	detail := f.detail()
	detail.Message = valid(f.Error())
	b, _ := proto.Marshal(detail) // all its text is valid
	return b
}

// Unmarshal gives the error that Marshal was given.
func Unmarshal(b []byte) error {
	var detail warrenv1.Fault
	if err := proto.Unmarshal(b, &detail); err != nil {
		return New(Internal, "the answer cannot be read: %w", err)
	}
	out := New(Internal, "%s", detail.GetMessage())
	out.readDetail(&detail)
	return out
}

// valid is s as protobuf takes it: UTF-8.
func valid(s string) string { return strings.ToValidUTF8(s, string(unicode.ReplacementChar)) }

// FromWire undoes Wire on the calling side. Errors that never crossed the API
// come back as they are, but for a connection that broke off, of which the
// libraries speak in their own words.
func FromWire(err error) error {
	var c *connect.Error
	if !errors.As(err, &c) {
		return err
	}
	if broke(c) {
		out := New(Unavailable, "the connection broke off before the answer came").
			Try("check whether it took effect, then again if needed").Because("broken")
		out.Err = err
		return out
	}
	return Of(err)
}

// broke tells whether c says that the connection ended under a call.
func broke(c *connect.Error) bool {
	var f *Error
	if c.IsRemote() || errors.As(c, &f) || errors.Is(c, context.Canceled) || errors.Is(c, context.DeadlineExceeded) {
		return false
	}
	var op *net.OpError
	cause := c.Message()
	switch {
	case errors.As(c, &op), errors.Is(c, io.EOF), errors.Is(c, io.ErrUnexpectedEOF):
		return true
	default: // net/http keeps the types of its HTTP/2 errors to itself
		return strings.Contains(cause, "http2: ") || strings.Contains(cause, "unexpected EOF") || strings.HasPrefix(cause, "stream error: ")
	}
}

// readWire fills in what c, which stands somewhere in e's chain, tells.
func (e *Error) readWire(c *connect.Error) {
	if broke(c) {
		e.Kind = Unavailable
		e.Reason = "broken"
		e.Message = strings.Replace(e.Message, c.Error(), "the connection broke off", 1)
		return
	}
	e.Kind, e.Hint = kind(c.Code()), rpc.Hint(c)
	// The code's word is for programs; the kind says the same.
	e.Message = strings.Replace(e.Message, c.Error(), first(c.Message(), e.Kind.String()), 1)
	for _, d := range c.Details() {
		v, err := connectproto.UnmarshalErrorDetail(d)
		if err != nil {
			continue
		}
		if f, ok := v.(*warrenv1.Fault); ok {
			e.readDetail(f)
			return
		}
	}
}

func code(k Kind) connect.Code {
	switch k {
	case Invalid:
		return connect.CodeInvalidArgument
	case Denied:
		return connect.CodePermissionDenied
	case NotFound:
		return connect.CodeNotFound
	case Conflict:
		return connect.CodeFailedPrecondition
	case Unavailable:
		return connect.CodeUnavailable
	case Internal:
	}
	return connect.CodeInternal
}

func kind(c connect.Code) Kind {
	switch c {
	case connect.CodeInvalidArgument, connect.CodeOutOfRange:
		return Invalid
	case connect.CodePermissionDenied, connect.CodeUnauthenticated:
		return Denied
	case connect.CodeNotFound:
		return NotFound
	case connect.CodeFailedPrecondition, connect.CodeAlreadyExists, connect.CodeAborted:
		return Conflict
	// A node that does not know a call is an older node: another may know it.
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled,
		connect.CodeResourceExhausted, connect.CodeUnimplemented:
		return Unavailable
	case connect.CodeInternal, connect.CodeUnknown, connect.CodeDataLoss:
	}
	return Internal
}

// Conversion puts every error that a handler returns through Wire, and every
// error that a unary call gets through FromWire. A streaming client's errors
// need no conversion: Of, Format and ExitCode read them as they are.
func Conversion() rpc.Option {
	return rpc.Options(
		rpc.InterceptHandlers(func(ctx context.Context, _ string, next func(context.Context) error) error {
			return Wire(next(ctx))
		}),
		rpc.InterceptCalls(func(ctx context.Context, _ string, next func(context.Context) error) error {
			return FromWire(next(ctx))
		}),
	)
}
